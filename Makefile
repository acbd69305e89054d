# What people run. `make up` and `make test` are all the set-up there is. build, install, up, down
# and check are for every developer, so this file keeps to what GNU make 3.81 (macOS) and the
# make of FreeBSD can read. `make test` needs Linux.
.PHONY: build program install dist up down check docs fmt test test-long test-kubernetes api upgrade race lint platforms deps drill bench clean

PREFIX ?= /usr/local
PLATFORMS = linux/amd64,linux/arm64,darwin/amd64,darwin/arm64
gobuild = CGO_ENABLED=0 go build -trimpath -ldflags "-s -w"

# scripts/deps installs redis-server and Node.js here if it may not use the system's packages.
tools = deps=$${XDG_CACHE_HOME:-$$HOME/.cache}/holdfast-deps; PATH="$$deps/redis/bin:$$deps/node/bin:$$PATH"

# The program, the tests and what the tests build use the same settings, so that each package is compiled once. With
# -trimpath, another checkout need not compile it again.
go = CGO_ENABLED=0 GOFLAGS=-trimpath go
gotest = $(tools) REQUIRE_TEST_DEPS=1 $(go) test -vet off -count 1 -timeout 30m

build: program

program: # bin/holdfast, which is static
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

check: fmt # before a commit: needs only Go
	$(go) vet ./...
	$(go) test -vet off -short ./fsm/... ./cluster/... ./resp/... ./cmd/... ./internal/... ./test/lint
	$(go) test -vet off -run '^TestSim$$' ./test/sim

# Two packages write to commands.md, so they run one at a time.
docs: # the generated parts of docs/reference; that of the commands needs redis-server 7.0
	export REQUIRE_REFERENCE_REDIS=1; $(gotest) -p 1 ./cmd/node ./resp ./test/compat -run '^Test(Flags|Metrics|Parameters|Commands)Page$$' -update

fmt:
	@unformatted=$$("$$(go env GOROOT)/bin/gofmt" -l cmd cluster examples fsm internal resp scripts test); test -z "$$unformatted" || { echo "gofmt would change: $$unformatted"; exit 1; }

# The slowest packages come first. Those without a test are left out, because some import large client libraries.
tested = ./test/sim ./test/migrate ./fsm ./test/e2e ./test/compat ./resp \
	$$($(go) list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...)

# One more package runs than there are processors, because tests of real processes often wait.
test: deps program # all tests without the build tag long
	set -e; packages="$(tested)"; export HOLDFAST_BIN="$(CURDIR)/bin/holdfast"; \
		$(gotest) -p $$(($$(nproc) + 1)) -parallel 3 $$packages

test-long: program # the other tests, in parts: all, or those of PART="NAME..."
	@$(tools) scripts/test-long $(PART)

test-kubernetes:
	$(MAKE) test-long PART=kubernetes

api: # the exported Go names of the last release still work
	$(go) test -vet off -count 1 -tags long -run '^TestAPI' ./test/lint

upgrade: program # a rolling upgrade from the last release; skipped, with the reason, if the git history lacks that
	HOLDFAST_BIN="$(CURDIR)/bin/holdfast" $(go) test -vet off -count 1 -timeout 30m -tags long -v -run '^TestRollingUpgrade$$' ./test/e2e

# A test named ...NoRace is too slow for the race detector, or changes a member's address, at which
# hashicorp/raft 1.8.0 has a data race (replication.go, raft.go).
# -cpu 1, because the race detector of Go 1.26 can crash when two threads run the timers of one
# synctest bubble at once (golang/go#78156). It finds races by missing synchronization, so it
# does not need goroutines to run in parallel.
# fsm starts goroutines only to load a snapshot, so only the test of that runs here.
race: deps
	$(tools) REQUIRE_TEST_DEPS=1 GOFLAGS=-trimpath go test -vet off -count 1 -timeout 30m -race -cpu 1 -skip 'NoRace$$' ./cluster/... ./resp/... ./cmd/... ./internal/...
	$(tools) GOFLAGS=-trimpath go test -vet off -count 1 -race -run '^TestRestoreWithHelpers$$' ./fsm

lint: fmt
	scripts/deps lint
	$(go) vet -tags long ./...
	$(go) tool staticcheck -tags long ./...
	$(tools) scripts/lint

# Nobody runs these programs, and they compile faster without optimization.
quick = -gcflags 'all=-N -l -dwarf=false' -ldflags -w

platforms: # the program compiles on every developer's machine; no file is for one kind of processor
	@for platform in linux/arm64 darwin/arm64 freebsd/amd64; do \
		export GOFLAGS=-trimpath GOOS=$${platform%/*} GOARCH=$${platform#*/} CGO_ENABLED=0; \
		echo "build and vet for $$platform"; \
		go build $(quick) -o /dev/null ./cmd/node && go vet $(quick) ./cmd/... ./cluster/... ./fsm/... ./resp/... || exit 1; \
	done

deps: # what `make test` needs beside Go: installed, or named
	scripts/deps

drill: build # the failover test that a person runs
	bin/holdfast drill

bench: build
	scripts/bench

clean:
	rm -rf bin dist
