# This workflow has been checked with actionlint, but has never run on GitHub.
name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }

jobs:
  ci:
    runs-on: ubuntu-24.04
    # The scripts download Debian packages, and some tests need root and network namespaces.
    container: { image: "buildpack-deps:bookworm", options: --privileged --init --shm-size 10g }
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/tools
      - run: .ci/run

  demo:
    strategy:
      fail-fast: false
      matrix: { os: [macos-15, ubuntu-24.04-arm] }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      # The set-up installs the pinned Node.js, so it must also start on an old one.
      - uses: actions/setup-node@v4
        with: { node-version: 20 }
      - run: npm start -- --once
