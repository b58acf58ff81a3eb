# The long tier, one job for each suite. A job prints the seed that repeats it.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-long:
    name: ${{ matrix.suite }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        # Every suite of scripts/suites.ts, except for what needs the lab (tests/kubernetes/e2e/README.md):
        # e2e-full, and the whole Kubernetes of kubernetes-on-kvcluster. large-store needs a larger disk.
        suite:
          - unit paper golden auth-matrix smoke
          - simulation
          - soak
          - large-kubernetes
          - control-planes
          - operator
          - operator-process
          - fuzz
          - linearizability
          - power-cuts
          - cluster
          - local console etcd
          - security
          - sharding
          - archive compatibility costs
          - upgrade
          - s3
          - e2e kubernetes
          - e2e-docs
          - kubernetes-on-kvcluster/api-server
          - ordinary-clients
          - slow-links
          - slowness
          - packages
          - conformance
          - ecosystem
          - languages
          - newcomer release
          - arm64
    env:
      SUITE: ${{ matrix.suite }}
      MINUTES: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The upgrade suite builds the last release's commit.
          fetch-depth: 0
      - uses: ./.github/actions/setup
        with:
          test-tools: "true"
      - if: matrix.suite == 'large-kubernetes' || matrix.suite == 'conformance' || matrix.suite == 'ordinary-clients' || matrix.suite == 'ecosystem' || matrix.suite == 'languages' || matrix.suite == 'operator'
        uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - if: matrix.suite == 'ecosystem' || matrix.suite == 'languages' || matrix.suite == 'packages'
        uses: mamba-org/setup-micromamba@v2
      - if: matrix.suite == 'arm64' || matrix.suite == 'slow-links'
        run: |
          sudo apt-get update
          sudo apt-get install --yes buildah qemu-user-static g++-aarch64-linux-gnu ethtool
      # Mounts, network namespaces and buildah need root.
      - run: sudo --preserve-env env "PATH=$PATH" make test-long SUITE="$SUITE"
