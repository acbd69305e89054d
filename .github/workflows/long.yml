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
      - uses: actions/checkout@v4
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
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
      # Root installs packages and creates namespaces and cgroups.
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" REQUIRE_REFERENCE_REDIS=1 make test-long PART=${{ matrix.part }}

  latest-frameworks:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - run: sudo git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo env "PATH=$PATH" scripts/test-latest
