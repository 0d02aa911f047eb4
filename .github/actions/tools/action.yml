name: Tools
description: Installs the programs that .ci/run and .ci/nightly expect, and restores the Python interpreter of an earlier run.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v4
      with: { node-version: 26 }
    - uses: actions/setup-go@v5
      with: { go-version: "1.27", cache: false }
    - uses: actions/setup-java@v4
      with: { distribution: temurin, java-version: 25 }
    - uses: stCarolas/setup-maven@v5
      with: { maven-version: 3.10.3 }
    - uses: mamba-org/setup-micromamba@v2
    - run: |
        micromamba create -y -p /opt/tools -c conda-forge python=3.15
        echo /opt/tools/bin >>"$GITHUB_PATH"
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update && apt-get install -y --no-install-recommends \
          e2fsprogs iproute2 mmdebstrap qemu-system-x86 strace
      shell: bash
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/caxton/*
          !~/.cache/caxton/tools
        key: caxton-${{ runner.arch }}-${{ hashFiles('scripts/python/**') }}
