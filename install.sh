#!/bin/sh
# Installs, upgrades or removes Caxton. Needs no root. `sh install.sh --help` lists the options.
#
# Each version has a folder of its own, which gets its name only when it is complete and has run once. One rename of the
# link PREFIX/bin/caxton then switches to it. So a failure at any point leaves the earlier version working.
#
# The braces make the shell read the whole script first: a script that was cut off in a pipe does nothing.
{
  set -eu

  # `npm run release -- --url URL` fills this in.
  base=''
  APT_HELPER=/usr/lib/apt/apt-helper

  usage() {
    cat <<END
Usage: sh install.sh [options]

Installs Caxton, or switches an installation to another version.

  --url BASE         address or folder of the release (default: ${base:-the folder of this script})
  --version VERSION  version to install (default: the newest)
  --prefix FOLDER    installs FOLDER/bin/caxton and FOLDER/lib/caxton-versions
                     (default: ~/.local, or /usr/local for root)
  --remove           removes all versions, and keeps data and configuration
END
  }

  # Arguments: code, what happened, how to fix it.
  fail() {
    printf 'error: %s\n  fix: %s\n  code: %s\n' "$2" "$3" "$1" >&2
    [ "$1" != USAGE ] || exit 2
    exit 1
  }

  say() { printf '%s\n' "$*" >&2; }
  has() { command -v "$1" >/dev/null 2>&1; }

  read_options() {
    version='' prefix='' action=install_version
    while [ $# -gt 0 ]; do
      option=${1%%=*}
      case $1 in
        --url=* | --version=* | --prefix=*) value=${1#*=} ;;
        --url | --version | --prefix)
          value=${2-}
          [ $# = 1 ] || shift
          ;;
        --remove) action=remove_all value=yes ;;
        -h | --help) usage && exit ;;
        *) fail USAGE "There is no option '$1'." "'sh install.sh --help' lists the options." ;;
      esac
      case $value in '' | --*) fail USAGE "$option needs a value." "'sh install.sh --help' lists the options." ;; esac
      case $option in
        --url) base=${value%/} ;;
        --version) version=${value#v} ;;
        --prefix) prefix=${value%/}/. ;;
      esac
      shift
    done
  }

  choose_prefix() {
    [ -n "$prefix" ] || [ "$(id -u)" != 0 ] || prefix=/usr/local
    case ${prefix:=\~/.local} in
      \~/*)
        [ -n "${HOME-}" ] || fail USAGE "HOME is not set." "Name a folder with --prefix."
        prefix=$HOME/${prefix#*/}
        ;;
      /*) ;;
      *) prefix=$PWD/$prefix ;;
    esac
    prefix=${prefix%/.}
    link=$prefix/bin/caxton versions=$prefix/lib/caxton-versions
    # Sets `current` to the folder that the link points into, if this script has made the link.
    current=$(readlink "$link" 2>/dev/null) || true
    case $current in
      */lib/caxton-versions/*/bin/caxton) current=$versions/$(basename "${current%/bin/caxton}") ;;
      *) current='' ;;
    esac
  }

  choose_platform() {
    machine="$(uname -s) $(uname -m)"
    case $machine in
      'Linux x86_64') platform=linux-x64 ;;
      'Linux aarch64' | 'Linux arm64') platform=linux-arm64 ;;
      'Darwin x86_64') platform=darwin-x64 ;;
      'Darwin arm64') platform=darwin-arm64 ;;
      *) fail UNSUPPORTED_PLATFORM "Caxton has no build for $machine." "Use Linux or macOS on x64 or arm64. On Windows, use WSL 2." ;;
    esac
    [ "${platform%-*}" = linux ] || return 0
    libc=$(getconf GNU_LIBC_VERSION 2>/dev/null) ||
      fail UNSUPPORTED_PLATFORM "This system has no glibc. Caxton does not run with musl, the C library of Alpine." \
        "Use the container image, or a system with glibc 2.28 or newer."
    case $libc in
      glibc\ 2.[0-9] | glibc\ 2.1[0-9] | glibc\ 2.2[0-7])
        fail UNSUPPORTED_PLATFORM "This system has $libc, and Caxton needs 2.28 or newer." \
          "Use the container image, or at least Debian 10, Ubuntu 20.04 or RHEL 8."
        ;;
    esac
  }

  # Succeeds if a process runs a program from the folder $1. bin/caxton starts Node.js by its physical path.
  is_in_use() {
    physical=$(cd "$1" && pwd -P)
    if [ -d /proc/self ]; then
      commands=$(cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\0' ' ')
    else
      commands=$(ps -axww -o command)
    fi
    case $commands in *"$physical/libexec/"*) ;; *) return 1 ;; esac
  }

  # Renames the folder first, so that an interrupt leaves no incomplete version under a valid name.
  delete_version() {
    mv "$1" "$versions/.work-$$-old"
    rm -rf "$versions/.work-$$-old"
  }

  # Removes the temporary files, and the folders that this run has made and left empty.
  clean_up() {
    rm -rf "$work" "$work-old" "$link.new-$$"
    printf '%s' "$made" | while IFS= read -r folder; do rmdir "$folder" 2>/dev/null || true; done
  }

  make_folder() {
    [ ! -d "$1" ] || return 0
    make_folder "$(dirname "$1")" && mkdir "$1" && made="$1
$made"
  }

  prepare_folders() {
    work=$versions/.work-$$ made=''
    trap clean_up EXIT
    trap 'say "Interrupted."; exit 130' HUP INT TERM
    # Deletes the leftovers of runs that were killed.
    for folder in "$versions"/.work-*; do
      pid=${folder##*/.work-}
      if [ "${pid%-old}" = $$ ] || ! kill -0 "${pid%-old}" 2>/dev/null; then rm -rf "$folder"; fi
    done
    { make_folder "$prefix/bin" && [ -w "$prefix/bin" ] && make_folder "$work"; } ||
      fail CANNOT_WRITE "The folder $prefix can't be written." "Name a folder of your own with --prefix, or run this as root."
  }

  # Fails with DISK_FULL if that is the likely cause of a failed write, and else with the given error.
  fail_writing() {
    free_kib=$(df -Pk "$work" | sed -n '2s/.* \([0-9][0-9]*\)  *[0-9][0-9]*% .*/\1/p')
    [ "${free_kib:-1024}" -ge 1024 ] ||
      fail DISK_FULL "The file system of $prefix is full." "Free 400 MB, or name another folder with --prefix."
    fail "$@"
  }

  # Copies the file $1 of the release into the work folder. With $2, a terminal shows the progress.
  fetch() {
    progress=''
    [ ! -t 2 ] || progress=${2-}
    case $base in
      http://* | https://*)
        if has curl; then
          if [ -n "$progress" ]; then progress=--progress-bar; fi
          curl --fail --location --show-error "${progress:---silent}" --connect-timeout 30 --speed-limit 1 --speed-time 60 \
            --output "$work/$1" "$base/$1"
        elif has wget; then
          if [ -n "$progress" ]; then progress=--progress=bar; fi
          wget "${progress:--nv}" --tries 3 --timeout 60 -O "$work/$1" "$base/$1"
        elif [ -x $APT_HELPER ]; then
          if [ -n "$progress" ]; then progress=-q=0; fi
          $APT_HELPER "${progress:--qq}" -o APT::Sandbox::User="$(id -un)" download-file "$base/$1" "$work/$1" >&2
        else
          fail MISSING_PROGRAM "This system has no program for downloads." "Install curl or wget."
        fi
        ;;
      *) cp "${base#file://}/$1" "$work/$1" ;;
    esac || fail_writing DOWNLOAD_FAILED "$base/$1 could not be fetched completely." \
      "Check --url and the connection, and run this again."
  }

  sha256_of() {
    if has sha256sum; then
      sha256sum <"$1"
    elif has shasum; then
      shasum -a 256 <"$1"
    else
      fail MISSING_PROGRAM "This system has no program for checksums." "Install sha256sum (coreutils) or shasum."
    fi
  }

  unpack() {
    if has xz; then
      xz -dc "$1" | tar -xof - -C "$work"
    elif [ -x $APT_HELPER ]; then
      $APT_HELPER cat-file "$1" | tar -xof - -C "$work"
    else
      # The tar of macOS reads xz by itself.
      tar -xof "$1" -C "$work"
    fi
  }

  # Sets `name` and `checksum` of the archive.
  find_archive() {
    if [ -z "$version" ]; then
      fetch VERSION
      version=$(head -n 1 "$work/VERSION" | tr -d '\r')
      case $version in
        '' | *[!0-9A-Za-z.+-]*) fail NOT_IN_RELEASE "$base/VERSION does not contain a version." "Check that --url names the folder of a release." ;;
      esac
    fi
    name=caxton-$version-$platform checksum='' offered=''
    fetch SHA256SUMS
    while read -r sum file; do
      case $file in
        "$name.tar.xz") checksum=$sum ;;
        caxton-*.tar.xz) offered="$offered ${file%.tar.xz}" ;;
      esac
    done <"$work/SHA256SUMS"
    [ -n "$checksum" ] ||
      fail NOT_IN_RELEASE "$base has no Caxton $version for $platform. It has:${offered:- no archives}." "Check --version and --url."
  }

  add_version() {
    say "Fetching $base/$name.tar.xz"
    fetch "$name.tar.xz" with-progress
    found=$(sha256_of "$work/$name.tar.xz")
    [ "${found%% *}" = "$checksum" ] ||
      fail CHECKSUM_MISMATCH "$name.tar.xz is incomplete or was changed: its SHA-256 is ${found%% *}, and SHA256SUMS says $checksum." \
        "Run this again. If the error stays, don't use this copy of the release."
    say "Unpacking"
    unpack "$work/$name.tar.xz" 2>"$work/errors" ||
      fail_writing UNPACK_FAILED "$name.tar.xz could not be unpacked: $(head -n 3 "$work/errors")" "Check that tar and xz are installed, and that 400 MB are free."
    NODE_COMPILE_CACHE=$work/cache "$work/$name/bin/caxton" --version >/dev/null ||
      fail DOES_NOT_RUN "Caxton $version does not run on this system." \
        "See the message above. Linux needs libstdc++, and a --prefix that is not mounted with noexec."
    [ -d "$target" ] || mv "$work/$name" "$target"
  }

  install_version() {
    choose_platform
    if [ -z "$base" ] && [ -f "$0" ] && [ -f "$(dirname "$0")/SHA256SUMS" ]; then base=$(dirname "$0"); fi
    [ -n "$base" ] || fail USAGE "The place of the release is not known." "Name its address or folder with --url."
    if [ -z "$current" ] && { [ -e "$link" ] || [ -L "$link" ]; }; then
      fail OTHER_INSTALLATION "$link was not installed by this script." "Remove it the way it was installed, or name another folder with --prefix."
    fi
    umask 022
    prepare_folders
    find_archive
    # The checksum tells two builds of one version apart.
    target=$versions/$version-$(printf %.8s "$checksum")
    if [ "$target" = "$current" ] && [ -d "$target" ]; then
      say "Caxton $version is installed already: $link"
      return
    fi
    [ -d "$target" ] || add_version
    { ln -s "$target/bin/caxton" "$link.new-$$" && mv -f "$link.new-$$" "$link"; } ||
      fail_writing CANNOT_WRITE "The link $link can't be written." "Name a folder of your own with --prefix."
    # Keeps the previous version as the way back, and every version that still runs.
    for folder in "$versions"/*; do
      [ "$folder" = "$target" ] || [ "$folder" = "$current" ] || is_in_use "$folder" || delete_version "$folder"
    done
    say "Installed Caxton $version: $link"
    [ -z "$current" ] || say "A running server keeps its version until you restart it."
    case :$PATH: in
      *:"$prefix/bin":*) ;;
      *) say "Add its folder to PATH, here and in your shell's start-up file: export PATH=\"$prefix/bin:\$PATH\"" ;;
    esac
    say "Try it: caxton demo"
  }

  remove_all() {
    [ -d "$versions" ] || [ -n "$current" ] ||
      fail NOT_INSTALLED "This script has installed nothing in $prefix." "Name the folder of the installation with --prefix."
    [ ! -d "$versions" ] || [ -w "$versions" ] || fail CANNOT_WRITE "The folder $versions can't be written." "Run this as its owner."
    for folder in "$versions"/*; do
      if [ -d "$folder" ] && is_in_use "$folder"; then
        fail IN_USE "A program still runs from $folder." "Stop the server, and run this again."
      fi
    done
    [ -z "$current" ] || rm "$link"
    for folder in "$versions"/*; do [ ! -d "$folder" ] || delete_version "$folder"; done
    rm -rf "$versions"
    say "Removed Caxton from $prefix. Data and configuration were kept."
  }

  read_options "$@"
  choose_prefix
  "$action"
}
