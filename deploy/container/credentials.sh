#!/bin/sh
# Makes the files that a folder lacks: operator-token, cluster-secret, and tls.key with tls.crt. The certificate signs itself,
# and is valid for ten years, for localhost and the given host names or addresses. Usage: caxton-credentials FOLDER [NAME...]
set -eu
umask 077
mkdir -p "$1"
cd "$1"
shift

# A file gets its name only when it is on the disk, so a start that was cut off leaves no half of it.
keep() {
  sync "$1.new"
  mv "$1.new" "$1"
  sync .
}

for secret in operator-token cluster-secret; do
  [ ! -e $secret ] || continue
  openssl rand -hex 32 >$secret.new
  keep $secret
done

[ ! -e tls.crt ] || exit 0
names=DNS:localhost,IP:127.0.0.1,IP:::1
for name; do
  case $name in
    *[!A-Za-z0-9.:*_-]*)
      echo "error: '$name' is neither a host name nor an address" >&2
      exit 2
      ;;
    *:*) names=$names,IP:$name ;;
    *[!0-9.]*) names=$names,DNS:$name ;;
    *.*.*.*) names=$names,IP:$name ;;
    *) names=$names,DNS:$name ;;
  esac
done
# The subject is unique, so that a client can trust the certificates of several nodes.
output=$(openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc -days 3650 \
  -subj "/CN=caxton $(openssl rand -hex 4)" -addext "subjectAltName=$names" -addext basicConstraints=critical,CA:FALSE \
  -addext extendedKeyUsage=serverAuth,clientAuth -keyout tls.key.new -out tls.crt.new 2>&1) || {
  echo "error: can't make a certificate for $names: $output" >&2
  exit 1
}
chmod 644 tls.crt.new
keep tls.key
keep tls.crt
