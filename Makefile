# What people run. `make up` and `make test` are all the set-up there is. build, install, up, down
# and check are for every developer, so this file keeps to what GNU make 3.81 (macOS) and the
# make of FreeBSD can read. `make test` needs Linux and GNU make 4.
.PHONY: build program install dist up down check docs fmt test test-long test-kubernetes race machine lint platforms deps drill bench clean

PREFIX ?= /usr/local
PLATFORMS = linux/amd64,linux/arm64,darwin/amd64,darwin/arm64
gobuild = CGO_ENABLED=0 go build -trimpath -ldflags "-s -w"

build: program # bin/holdfast, and bin/go-login for docker-compose.yml; both static
	$(gobuild) -o bin/go-login ./examples/go-login

program:
	$(gobuild) -o bin/holdfast ./cmd/node

# root often has no Go in its PATH: `make && sudo make install` installs what is built.
install: # into $(DESTDIR)$(PREFIX)/bin
	@if command -v go > /dev/null || test ! -x bin/holdfast; then $(MAKE) program; fi
	mkdir -p "$(DESTDIR)$(PREFIX)/bin"
	install -m 755 bin/holdfast "$(DESTDIR)$(PREFIX)/bin/holdfast"

dist: # the files of a release, in dist/
	rm -rf dist
	go run -trimpath ./scripts/packaging -platforms $(PLATFORMS)

up: build # three nodes on this machine
	scripts/cluster up

down:
	scripts/cluster down

# Most of these tests wait more than they compute, so more run at a time than there are processors.
check: fmt # before a commit: needs only Go
	go vet -trimpath ./...
	GOFLAGS=-trimpath go test -vet off -short -p 4 -parallel 4 ./cluster/... ./resp/... ./fsm/... ./cmd/... ./test/lint
	GOFLAGS=-trimpath HOLDFAST_SIM=2m go test -vet off -run '^TestSim$$' ./test/sim

docs: # the generated pages of docs/reference; that of the commands needs redis-server 7.0
	$(gotest) ./cmd/node ./resp ./test/compat -run '^Test(Flags|Metrics|Parameters|Commands)Page$$' -update

fmt:
	@unformatted=$$("$$(go env GOROOT)/bin/gofmt" -l cmd cluster examples fsm resp scripts test); test -z "$$unformatted" || { echo "gofmt would change: $$unformatted"; exit 1; }

# Lint vets all packages already. With -trimpath, another checkout need not compile everything again.
# It is in GOFLAGS so that programs which the tests build share the build cache with them.
gotest = GOFLAGS=-trimpath REQUIRE_TEST_DEPS=1 go test -vet off -timeout 30m

# Most tests wait more than they compute, so more run at a time than there are processors, and lint runs beside them.
# HOLDFAST_NO_DOCKER is for machines that cannot run Docker.
suites = HOLDFAST_BIN=$(CURDIR)/bin/holdfast $(gotest) -count 1

test: deps build # the gate: everything that CI runs
	go build -trimpath ./test/drill ./test/internal/frameworks/go # now, not while tests with deadlines run
	$(MAKE) -j2 -O race lint platforms machine
	$(suites) -p 2 -parallel 3 ./test/compat ./test/e2e ./test/...
	@test -z "$(HOLDFAST_NO_DOCKER)" || echo "HOLDFAST_NO_DOCKER is set: Dockerfile and docker-compose.yml have NOT been tested"

test-long: deps build # all tests, one package at a time, with those that are heavy and with their bounds on time
	for script in scripts/deps.d/*; do $$script || exit 1; done
	HOLDFAST_HOSTILE=1 $(suites) -timeout 3h -tags long -p 1 ./...

test-kubernetes: deps # the chart on a one-node Kubernetes in private namespaces: needs root and cgroup v1
	scripts/deps.d/kubernetes
	$(gotest) -count 1 -v -tags kubernetes ./test/kubernetes

# A test named ...NoRace is too slow for the race detector, or changes a member's address, at which
# hashicorp/raft 1.8.0 has a data race (replication.go, raft.go).
race:
	$(gotest) -race -parallel 4 -skip 'NoRace$$' ./cluster/... ./cmd/... ./resp/...
	$(gotest) -run 'NoRace$$' ./cluster

machine: # fsm has no goroutines, so the race detector would only make its tests slower
	$(gotest) ./fsm/...

lint: fmt
	go vet -trimpath -tags long,newredis,kubernetes ./...
	GOFLAGS=-trimpath go tool staticcheck -tags long,kubernetes ./...
	scripts/lint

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
	rm -rf bin dist
