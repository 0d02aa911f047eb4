#!/bin/sh
# Boots Debian with systemd and cgroup v2 in an emulated machine without network. The release FOLDER is at /opt/caxton.
# Each line of the standard input is a script in base64. The machine runs it as root, and prints its output and then
# "@@ EXIT_CODE". Needs root. Usage: guest.sh ROOT KERNEL FOLDER WORK
set -eu
root=$1 kernel=$2 folder=$3 work=$4
cp -a "$root" "$work/root"
cp -a "$folder" "$work/root/opt/caxton"
cat >"$work/root/root/serve.sh" <<'END'
stty raw -echo
echo "@@ 0"
while read -r line; do
  echo "$line" | base64 -d >/root/script.sh
  sh -e /root/script.sh </dev/null >/root/output 2>&1
  code=$?
  cat /root/output
  printf '\n@@ %s\n' $code
done
END
# Stands in for curl, and prints the whole response. Usage: http PORT/PATH [JSON]
install /dev/stdin "$work/root/usr/local/bin/http" <<'END'
#!/bin/bash -e
exec 3<>"/dev/tcp/127.0.0.1/${1%%/*}"
method=${2:+POST}
printf '%s\r\n' "${method:-GET} /${1#*/} HTTP/1.0" 'host: localhost' 'content-type: application/json' "content-length: ${#2}" '' >&3
printf %s "$2" >&3
cat <&3
END
cat >"$work/root/etc/systemd/system/serve.service" <<'END'
[Unit]
Wants=dbus.socket
[Service]
ExecStart=/bin/sh /root/serve.sh
WorkingDirectory=/root
StandardInput=tty
TTYPath=/dev/ttyS0
END
mke2fs -q -t ext4 -O ^has_journal -d "$work/root" "$work/disk" 16G >&2
rm -rf "$work/root"
# The kernel has NVMe and ext4 built in, so it needs no initrd. The node compiles WebAssembly only with SSE4.1.
exec qemu-system-x86_64 -accel tcg -cpu Nehalem -smp 1 -m 2G -nodefaults -display none -no-reboot -kernel "$kernel" \
  -serial stdio -serial "file:$work/console.log" \
  -drive "file=$work/disk,format=raw,cache=unsafe,if=none,id=disk" -device nvme,drive=disk,serial=1 \
  -append "root=/dev/nvme0n1 rw rootwait console=ttyS1 quiet panic=-1 mitigations=off init=/lib/systemd/systemd systemd.unit=serve.service"
