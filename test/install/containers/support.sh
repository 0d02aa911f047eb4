# shellcheck shell=sh
# Functions of the scripts in this folder. These run through sandbox.sh in an empty folder, with the release in CAXTON_DIST.
[ -n "${SANDBOX_GROUPS-}" ] || { echo 'run this through test/install/support/sandbox.sh' >&2 && exit 2; }

here=$(cd "$(dirname "$0")" && pwd)
version=$(cat "$CAXTON_DIST/VERSION")
release=caxton-$version-linux-$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
image_file=$CAXTON_DIST/$release.image.tar
export HOME="$PWD" PATH="$CAXTON_DIST/folders/$release/bin:$PATH"

step() { echo "$(date +%T) $*"; }

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

# Repeats a command until it succeeds.
eventually() {
  ends=$(($(date +%s) + 300))
  until "$@" >last-try.log 2>&1; do
    [ "$(date +%s)" -lt $ends ] || fail "$*: $(cat last-try.log)"
    sleep 1
  done
}

# Usage: prints PATTERN COMMAND...
prints() {
  pattern=$1
  shift
  output=$("$@" 2>&1) || fail "$*: $output"
  echo "$output" | grep -Eq -e "$pattern" || fail "$* did not print $pattern: $output"
}

# Usage: refuses PATTERN COMMAND...
refuses() {
  pattern=$1
  shift
  ! output=$("$@" 2>&1) || fail "$* succeeded: $output"
  echo "$output" | grep -Eq -e "$pattern" || fail "$* did not print $pattern: $output"
}

quick_start() { "$here/../support/quick-start.sh" "$@"; }

# Hides the folders in which container tools keep their state. Debian's alternatives, such as iptables, are in /etc.
hide_machine_state() {
  for folder in /var/lib /var/log /var/tmp /opt; do mount -t tmpfs tmpfs $folder; done
}

# Gives Podman a storage and networks of its own, and loads the image.
set_up_podman() {
  hide_machine_state
  cat >storage.conf <<EOF
[storage]
driver = "overlay"
graphroot = "$PWD/storage"
runroot = "/run/storage"
EOF
  cat >containers.conf <<EOF
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
EOF
  export CONTAINERS_STORAGE_CONF="$PWD/storage.conf" CONTAINERS_CONF="$PWD/containers.conf"
  podman load --quiet --input "$image_file"
}
