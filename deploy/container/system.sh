#!/bin/sh
# Arranges the unpacked packages of packages.txt as the system of the image, in OUT/root, and its empty volume in OUT/volume.
# Runs none of their programs. Usage: system.sh UNPACKED OUT
set -eu
umask 022
mkdir -p "$2/volume/data"
# OpenShift runs containers as any user, in group 0.
chmod 770 "$2/volume/data"
mv "$1" "$2/root"
cd "$2/root"

mkdir -p bin etc/ssl/certs
mkdir -m 1777 tmp
cat usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
printf 'root:x:0:0::/:/bin/sh\ncaxton:x:65532:65532::/tmp:/bin/sh\n' >etc/passwd
printf 'root:x:0:\ncaxton:x:65532:\n' >etc/group
echo 'hosts: files dns' >etc/nsswitch.conf

# The programs of Caxton's scripts, tar for 'kubectl cp', and some for looking around.
[ -e bin/busybox ] || mv usr/bin/busybox bin/
for program in sh basename cat chmod chown cp date df dirname du env find grep head hostname id kill ln ls mkdir \
  mktemp mv nslookup ps readlink rm sed sleep sync tail tar tr uname wc; do
  ln -s busybox "bin/$program"
done

rm -rf usr/lib/*/gconv usr/sbin usr/bin/c_rehash usr/bin/tini-static
find usr/share -mindepth 1 -maxdepth 1 ! -name doc -exec rm -rf {} +
find usr/share/doc -type f ! -name copyright -delete
