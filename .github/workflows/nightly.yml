# This workflow has been checked with actionlint, but has never run on GitHub.
name: Nightly
on:
  schedule: [{ cron: "17 2 * * *" }]
  workflow_dispatch:
  workflow_call:
permissions: { contents: read }

jobs:
  nightly:
    strategy:
      fail-fast: false
      # In parts, because GitHub ends a job after six hours.
      matrix: { suites: [mutants-all, model-long, nightly-rest] }
    runs-on: ubuntu-24.04
    # The scripts download Debian packages, and some tests need root and network namespaces.
    container: { image: "buildpack-deps:bookworm", options: --privileged --init --shm-size 10g }
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/tools
      - run: .ci/nightly ${{ matrix.suites }}
