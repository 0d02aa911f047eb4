#!/bin/sh
# The quick start in TypeScript and Python, for every way to install. Needs `caxton` on PATH and a ready server.
# Usage: quick-start.sh deploy    creates, tests and deploys both agents in the current folder
#        quick-start.sh ask N     fails unless both agents answer that this is their message number N
# The caller kills the server between two asks.
set -eu

for agent in ts python; do
  if [ "$1" = deploy ]; then
    caxton agent init "greeter-$agent" --lang "$agent" >/dev/null
    [ "$agent" != ts ] || caxton agent test "greeter-$agent"
    caxton agent deploy "greeter-$agent"
  else
    answer=$(caxton message ask --to "default/greeter-$agent/door" --content Ada)
    echo "$agent: $answer"
    [ "$answer" = "Hello Ada, you are number $2." ]
  fi
done
