#!/bin/sh
# The command caxton in the image. Starts the node with the image's defaults, and points other commands at this node.
set -eu

# With a read-only root, /tmp may not be mounted. BusyBox's test -w does not notice that.
mkdir -p "${TMPDIR:-/tmp}/.cache" 2>/dev/null || export TMPDIR=/data/tmp

if [ "${1-}" = server ]; then
  exec /opt/caxton/bin/caxton "$@" --in-container
fi

words=" $*"
has_option() {
  case $words in *" $1 "* | *" $1="*) return 0 ;; *) return 1 ;; esac
}

# For the commands that open the data themselves.
has_option --config || export CAXTON_STORAGE_DIRECTORY="${CAXTON_STORAGE_DIRECTORY-/data/store}"

# The node writes this file at its start. Its token never goes to an endpoint that the caller names.
node=${TMPDIR:-/tmp}/caxton-node.env
if [ -r "$node" ] && [ -z "${CAXTON_ENDPOINT-}" ] && ! has_option --endpoint; then
  has_token=${CAXTON_TOKEN-}${CAXTON_TOKEN_FILE-}
  if has_option --token || has_option --token-file; then has_token=yes; fi
  while IFS= read -r line; do
    case $line in CAXTON_TOKEN_FILE=*) [ -z "$has_token" ] || continue ;; esac
    export "${line?}"
  done <"$node"
  if [ -z "$has_token${CAXTON_TOKEN_FILE-}" ]; then export CAXTON_TOKEN="${CAXTON_OPERATOR_TOKEN-}"; fi
fi
exec /opt/caxton/bin/caxton "$@"
