# `make up` and `make test` need no other setup. build, install, up, down
# and check are for every developer, so this file keeps to what GNU make 3.81 (macOS) and the
# make of FreeBSD can read. `make test` needs Linux.
.PHONY: build program install dist up down check docs fmt test test-long test-kubernetes upgrade race lint platforms deps drill bench clean

PREFIX ?= /usr/local
# Releases get the newest patch. go.mod may name an older one, so that `make up` seldom has to download a toolchain.
RELEASE_GO = go1.27.5
PLATFORMS = linux/amd64,linux/arm64,darwin/amd64,darwin/arm64
CROSS = linux/arm64 darwin/arm64 freebsd/amd64

# `make test` and `make race` run only these packages and tests, as in PKG=./fsm RUN='TestHash|TestTable'.
PKG =
RUN =

tools = PATH="$$(scripts/deps.d/path)"

go = scripts/go
gotest = $(tools) REQUIRE_TEST_DEPS=1 $(go) test -vet off -count 1 -timeout 30m

build: program

program: # bin/holdfast, which is static
	$(go) build -ldflags "-s -w" -o bin/holdfast ./cmd/node

# root often has no Go in its PATH: `make && sudo make install` installs what is built.
install: # into $(DESTDIR)$(PREFIX)/bin
	@if command -v go > /dev/null || test ! -x bin/holdfast; then $(MAKE) program; fi
	mkdir -p "$(DESTDIR)$(PREFIX)/bin"
	install -m 755 bin/holdfast "$(DESTDIR)$(PREFIX)/bin/holdfast"

dist: # the files of a release, in dist/
	rm -rf dist
	GOTOOLCHAIN=$(RELEASE_GO) go run -trimpath ./scripts/packaging -platforms $(PLATFORMS)

up: build # three nodes on this machine
	bin/holdfast local up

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

test: deps program # all tests without the build tag long
	@$(tools) scripts/test test '$(PKG)' '$(RUN)'

test-long: program # the other tests, in parts: all, or those of PART="NAME..."
	@$(tools) scripts/test-long $(PART)

test-kubernetes:
	$(MAKE) test-long PART=kubernetes

upgrade: program # every stored format, the rollback window, and a rolling upgrade from the last release unless the git history lacks that
	HOLDFAST_BIN="$(CURDIR)/bin/holdfast" $(go) test -vet off -count 1 -timeout 30m -tags long -v -run '^Test(DataFormats|VersionRisesAfterADay|RollingUpgrade|PasswordsThroughUpgrade)$$' ./test/e2e

race: deps # the unit tests of the packages with concurrency of their own, under the race detector
	@$(tools) scripts/test race '$(PKG)' '$(RUN)'

lint: fmt
	scripts/deps lint
	$(go) vet -tags long ./...
	GOGC=300 $(go) tool staticcheck -tags long ./...
	$(tools) scripts/lint

# Nobody runs these binaries, and they compile faster without optimization.
quick = -gcflags 'all=-N -l -dwarf=false' -ldflags -w

platforms: # the binary cross-compiles for every developer's platform, and fsm rounds alike on each
	$(go) test -vet off -count 1 -tags long -run '^TestNoImplicitFusedMultiplyAdd$$' ./fsm
	@for platform in $(CROSS); do \
		export GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
		echo "build and vet for $$platform"; \
		$(go) build $(quick) -o /dev/null ./cmd/node && $(go) vet $(quick) ./cmd/... ./cluster/... ./fsm/... ./internal/... ./resp/... || exit 1; \
	done

deps: # installs what `make test` needs besides Go, or lists what is missing
	scripts/deps

drill: build # the failover test, with output for people
	bin/holdfast drill

bench: build
	scripts/bench

clean:
	rm -rf bin dist
