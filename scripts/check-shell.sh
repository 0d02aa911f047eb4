#!/bin/sh
# Runs shellcheck on the shell scripts. Unpacks Debian's package into .cache/ if the machine has no shellcheck.
set -eu
cd "$(dirname "$0")/.."

PATH=$PATH:$PWD/.cache/shellcheck/usr/bin
command -v shellcheck >/dev/null ||
  sh scripts/release/debian-files.sh "$(dpkg --print-architecture)" .cache/shellcheck shellcheck
# The scripts in these places are older than this check.
older='^(sdk/(c|go|rust|wit|agent)/|bench/|examples/|test/agents/|scripts/(python/|proxies|nats-server|earlier-version|debian-packages))'
git grep --no-index --exclude-standard --files-with-matches -E '^#!(/usr)?/bin/(env )?(ba)?sh$' -- ':!*.ts' ':!*.md' ':!*.yaml' |
  grep -Ev "$older" |
  xargs shellcheck --external-sources --source-path=SCRIPTDIR
