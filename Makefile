# What people run. `make up` and `make test` are all the set-up there is. build, up and down
# are for every developer, so this file keeps to what GNU make 3.81 (macOS) and the make of
# FreeBSD can read. The tests need Linux and GNU make 4.
.PHONY: build up down test race machine lint platforms deps drill bench clean

build: # bin/holdfast, and bin/go-login for docker-compose.yml; both static
	version=$$(git describe --always --dirty 2>/dev/null || echo dev) && \
	CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$$version" -o bin/holdfast ./cmd/node
	CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o bin/go-login ./examples/go-login

up: build # three nodes on this machine
	scripts/cluster up

down:
	scripts/cluster down

# Lint vets all packages already. With -trimpath, another checkout need not compile everything again.
gotest = go test -trimpath -vet off -timeout 30m

# When the address of a member changes, hashicorp/raft 1.8.0 has a data race (replication.go,
# raft.go). So the test that changes one runs without the race detector. Very long commands take too long with it.
raceless := ^(TestNameFoundLater|TestLongCommandsTogether)$$

# How long a script can keep a node busy is measured while no other test uses the processors.
limits := ^(TestScriptWork|TestLimitsBoundTime|TestFunctionsBoundTime|TestLimitsBoundStack)$$

# The same for how long hostile clients keep others waiting.
waits := ^TestHostileClients$$

# Most tests wait more than they compute: for disks, timers and other processes. So more
# tests run at a time than there are processors. Tests that measure time run alone in their
# package. test/chaos is named second for their sake: of the packages that run beside ./test
# it uses the processors least. Lint only computes, and runs beside the tests with the race
# detector. HOLDFAST_NO_DOCKER is for machines that cannot run Docker.
test: deps build # everything that CI runs
	$(MAKE) -j2 -O race lint platforms machine
	$(gotest) -count 1 -run '$(raceless)|$(limits)' ./cluster ./fsm ./fsm/lua
	HOLDFAST_BIN=$(CURDIR)/bin/holdfast $(gotest) -count 1 -run '$(waits)' ./test
	HOLDFAST_BIN=$(CURDIR)/bin/holdfast $(gotest) -count 1 -parallel 5 -skip '$(waits)'$${HOLDFAST_NO_DOCKER:+'|TestCompose'} ./test ./test/chaos ./test/...
	@test -z "$(HOLDFAST_NO_DOCKER)" || echo "HOLDFAST_NO_DOCKER is set: Dockerfile and docker-compose.yml have NOT been tested"

race:
	$(gotest) -race -parallel 4 -skip '$(raceless)' ./cluster/... ./cmd/... ./resp/...

machine: # fsm has no goroutines, so the race detector would only make its tests slower
	$(gotest) -skip '$(limits)' ./fsm/...

lint:
	@unformatted=$$(gofmt -l cmd cluster examples fsm resp test); test -z "$$unformatted" || { echo "gofmt would change: $$unformatted"; exit 1; }
	go vet -trimpath -tags newredis ./...
	GOFLAGS=-trimpath go tool staticcheck ./...

# Nobody runs these programs, and they compile faster without optimization.
quick = -gcflags 'all=-N -l -dwarf=false' -ldflags -w

platforms: # the program compiles on every developer's machine; no file is for one kind of processor
	@for platform in linux/arm64 darwin/arm64 freebsd/amd64; do \
		export GOFLAGS=-trimpath GOOS=$${platform%/*} GOARCH=$${platform#*/} CGO_ENABLED=0; \
		echo "build and vet for $$platform"; \
		go build $(quick) -o /dev/null ./cmd/node && go vet $(quick) ./cmd/... ./cluster/... ./fsm/... ./resp/... || exit 1; \
	done

deps: # what the tests need beside Go: installed, or named
	scripts/deps

drill: build # the failover test that a person runs
	scripts/drill

bench: build
	scripts/bench

clean:
	rm -rf bin
