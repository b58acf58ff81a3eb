# The gate for every change.
name: Changes

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: changes-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make check
      - run: make test

  test-integration:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          test-tools: "true"
      # The power cuts mount file systems, which needs root.
      - run: sudo --preserve-env env "PATH=$PATH" make test-integration

  e2e:
    # The runner's image has Docker, kind, kubectl and Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      # For the S3 server.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make e2e
