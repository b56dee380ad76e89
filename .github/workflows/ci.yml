# The checks of .ci/run, spread over parallel jobs. The parts of make acceptance run at night.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  go:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        target: [test E2E=1, lint, race, fuzz FUZZTIME=5000x, simulate SEEDS=20 REPLAY=2 PLANTED=1]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: 1.27.x
      - run: make ${{ matrix.target }}

  # These tests need Debian's servers and clients, and root for network namespaces.
  debian:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: golang:1.27-bookworm
      options: --privileged
    strategy:
      fail-fast: false
      matrix:
        target: >-
          ${{ fromJSON(github.event_name == 'schedule'
          && '["test-long", "race-all", "acceptance-broker", "acceptance-cluster", "acceptance-dashboard", "acceptance-guides",
          "acceptance-monitoring", "acceptance-scripting", "acceptance-packages", "acceptance-containers", "acceptance-release",
          "acceptance-platforms", "mosquitto-differential", "fuzz", "bench-smoke", "simulate", "simulate-protocols", "simulate-bugs",
          "faults", "soak"]'
          || '["lint-workflows integration",
          "packages image helm docs packages-test image-test helm-template-test ARCHS=amd64 QUICK=1"]') }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build an earlier version
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: bash .ci/run packages
      - if: matrix.target == 'acceptance-monitoring' || matrix.target == 'acceptance-containers'
        run: apt-get install -y --no-install-recommends qemu-user zabbix-server-pgsql zabbix-frontend-php php-pgsql icinga2-bin
        env:
          DEBIAN_FRONTEND: noninteractive
      - run: make ${{ matrix.target }}
