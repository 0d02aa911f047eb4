#!/bin/sh
# Runs a command as root in network, mount, PID, IPC, UTS and cgroup namespaces of its own, below cgroups of its own. The
# command's processes, mounts, interfaces and cgroups end with it, and the machine's sysctl settings are read-only for it.
# SANDBOX_GROUPS is set inside, so scripts can refuse to run elsewhere. Usage: sandbox.sh COMMAND [ARGUMENT...]
set -eu

# Prints the folder below /sys/fs/cgroup, the controllers and this process's group, for each cgroup hierarchy.
hierarchies() {
  while IFS=: read -r _ controllers group; do
    folder=${controllers#name=}
    echo "${folder:-$SANDBOX_UNIFIED} ${controllers:--} ${group%/}"
  done </proc/self/cgroup
}

mount_groups() {
  [ "$SANDBOX_UNIFIED" = . ] || mount -t tmpfs tmpfs /sys/fs/cgroup
  hierarchies | while read -r folder controllers _; do
    mkdir -p "/sys/fs/cgroup/$folder"
    if [ "$controllers" = - ]; then
      mount -t cgroup2 cgroup2 "/sys/fs/cgroup/$folder"
    else
      mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$folder"
    fi
  done
}

# The kernel refuses to remove a group until its killed processes have ended.
remove_groups() {
  for group in $SANDBOX_GROUPS; do
    for _ in $(seq 100); do
      [ -d "$group" ] || break
      find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
    done
  done
}

case ${1-} in
  --join)
    shift
    for group in $SANDBOX_GROUPS; do echo $$ >"$group/cgroup.procs"; done
    exec unshare --cgroup --mount --net --pid --ipc --uts --fork --kill-child --mount-proc "$0" --inside "$@"
    ;;
  --inside)
    shift
    mount -t sysfs -o ro sysfs /sys
    mount_groups
    for part in vm kernel fs; do mount --bind -o ro "/proc/sys/$part" "/proc/sys/$part"; done
    for folder in /run /dev/shm; do mount -t tmpfs tmpfs "$folder"; done
    mount --make-rshared /
    ip link set lo up
    "$@"
    ;;
  *)
    SANDBOX_UNIFIED=unified
    [ ! -f /sys/fs/cgroup/cgroup.controllers ] || SANDBOX_UNIFIED=.
    SANDBOX_GROUPS=$(hierarchies | while read -r folder _ group; do echo "/sys/fs/cgroup/$folder$group/sandbox-$$"; done)
    export SANDBOX_GROUPS SANDBOX_UNIFIED
    trap remove_groups EXIT
    for group in $SANDBOX_GROUPS; do
      mkdir "$group"
      # A new cpuset group of cgroup v1 has no processors and no memory.
      case $group in
        */cpuset/*) for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done ;;
      esac
    done
    "$0" --join "$@" &
    # unshare ignores SIGTERM while it waits.
    trap 'kill -KILL $!; exit 143' INT TERM
    wait $!
    ;;
esac
