name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    strategy:
      matrix:
        os: [ubuntu-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod # the oldest toolchain that a checkout builds with
      - run: make check

  test:
    runs-on: ubuntu-24.04 # has Redis 7.0, which the tests compare with
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.5
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Root installs the linters.
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" .ci/run
