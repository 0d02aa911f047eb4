#!/bin/sh
# Prints the path of a Chromium for tests: CAXTON_CHROMIUM, or one on PATH. If the machine has none, unpacks the distribution's
# packages of the headless shell, which opens a page in half the time, into the folder of tools-folder.sh.
# Needs no root rights. Writes its progress to standard error.
set -eu
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/debian-packages.sh

{ command -v "${CAXTON_CHROMIUM:-chromium}" || command -v google-chrome; } && exit
cache=$(sh scripts/tools-folder.sh)/chromium-headless-shell

find_cached() {
  command -v "$cache/chromium"
}

find_cached && exit
if ! command -v apt-get >/dev/null 2>&1; then
  echo "chromium: there is none, and no apt-get to fetch one. Install Chromium or Chrome, and name it in CAXTON_CHROMIUM." >&2
  exit 1
fi
if command -v flock >/dev/null 2>&1; then
  exec 9>"$cache.lock"
  flock 9
  find_cached && exit
fi
work=$(mktemp -d "$cache-fetch.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

echo "chromium: fetching the packages of the distribution" >&2
# All sources of the machine count, because the current Chromium is among the security updates.
mkdir -p "$work/sources" "$work/lists/partial" "$work/state" "$work/cache/archives/partial"
for list in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
  [ ! -r "$list" ] || cp "$list" "$work/sources"
done
apt_here apt-get update
# This also downloads the libraries that the machine lacks.
apt_here apt-get install --download-only --reinstall --no-install-recommends --yes \
  -o Dir::State::status=/var/lib/dpkg/status chromium-headless-shell chromium-common fonts-dejavu-core
mkdir "$work/root"
for package in "$work"/cache/archives/*.deb; do
  dpkg-deb -x "$package" "$work/root"
done
# Chromium can't lay out text without a font.
cat >"$work/root/fonts.conf" <<END
<fontconfig><dir>$cache/usr/share/fonts</dir><cachedir>$cache/font-cache</cachedir></fontconfig>
END
cat >"$work/root/chromium" <<'END'
#!/bin/sh
root=$(dirname "$0")
LD_LIBRARY_PATH=$(printf '%s:' "$root"/usr/lib/*-linux-* "$root"/usr/lib/*-linux-*/pulseaudio "$root"/lib/*-linux-*)$root/usr/lib/chromium
export LD_LIBRARY_PATH FONTCONFIG_FILE="$root/fonts.conf"
exec "$root/usr/lib/chromium/chromium-headless-shell" "$@"
END
chmod +x "$work/root/chromium"
"$work/root/chromium" --version >&2
rm -rf "$cache"
mv "$work/root" "$cache"
find_cached
