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
    - uses: actions/setup-python@v5
      with: { python-version: "3.15" }
    - uses: mamba-org/setup-micromamba@v2
    - run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update && apt-get install -y --no-install-recommends \
          e2fsprogs iproute2 maven mmdebstrap python3-venv qemu-system-x86 strace
      shell: bash
    - uses: actions/cache@v4
      with:
        path: ~/.cache/caxton
        key: caxton-${{ runner.arch }}-${{ hashFiles('scripts/python/**') }}
