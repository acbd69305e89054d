name: Long tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "names=$(scripts/test-long --list | jq --raw-input . | jq --slurp --compact-output .)" >> "$GITHUB_OUTPUT"

  part:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04 # has Redis 7.0, which the tests compare with
    timeout-minutes: ${{ matrix.part == 'mutations' && 180 || 75 }}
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
      - uses: mamba-org/setup-micromamba@v3
      # Root installs packages and creates namespaces and cgroups.
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" REQUIRE_REFERENCE_REDIS=1 HOLDFAST_QUIET=1 make test-long PART=${{ matrix.part }}

  platforms-and-races: # what .ci/run leaves out
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.5
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" make --keep-going platforms race PKG="./cluster/... ./cmd/... ./internal/... ./resp/..."

  latest-frameworks:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.5
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" scripts/test-latest
