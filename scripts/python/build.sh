#!/bin/sh
# Builds the interpreter of agents in Python: CPython as one WebAssembly module, .cache/python/python.wasm. Takes some
# fifteen minutes the first time. Later runs build again what has changed in this folder. Needs no root rights and installs
# nothing outside .cache/. Writes its progress to standard error.
# The compilers and the source of Python are packages of the distribution. Where it has none, PYTHON_SOURCE can name a folder
# with the source of Python 3.13, and RUST_TOOLCHAIN one with bin/cargo and lib/rustlib/src. The packages that come with
# the interpreter are from PyPI and crates.io, and packages/ has their checksums.
set -eu
cd "$(dirname "$0")/../.."
. scripts/debian-packages.sh

recipe=$PWD/scripts/python
folder=$PWD/.cache/python
work=$folder/work
log=$work/log
version=3.13
. scripts/python/packages.sh

say() {
  printf 'python: %s\n' "$1" >&2
}

fail() {
  say "$1"
  exit 1
}

failed() {
  tail -n 20 "$log" >&2
  fail "this failed: $1. The whole output is in $log"
}

# Runs a step whose output is only interesting if it fails.
logged() {
  "$@" >"$log" 2>&1 || failed "$1"
}

need() {
  for tool in "$@"; do
    command -v "$tool" >/dev/null 2>&1 || missing="${missing:-} $tool"
  done
  [ -z "${missing:-}" ] || fail "these programs are missing:$missing. On Debian: apt-get install build-essential dpkg-dev xz-utils python3"
}

# Unpacks packages of the distribution to the folder in the first argument, with those of their dependencies that the
# machine lacks.
unpack_packages() {
  to=$1
  shift
  apt_here apt-get install --download-only --no-install-recommends --yes "$@" || return
  (cd "$work/cache/archives" && apt_here apt-get download "$@") || return
  rm -rf "$to"
  for package in "$work"/cache/archives/*.deb; do
    dpkg-deb -x "$package" "$to" || return
  done
}

# Unpacks clang, the C library for WebAssembly and the time zones to $work/tools. Names all packages of LLVM, because the machine may have
# some of them, and their files must lie together.
fetch_compiler() {
  say "downloading the compiler for WebAssembly"
  sources_for "$(. /etc/os-release && echo "${VERSION_CODENAME:-}")" deb
  apt_here apt-get update || fail "the package lists can't be read"
  llvm=$(apt_here apt-cache depends clang 2>&1 | sed -n 's/.*Depends: clang-\([0-9]*\)$/\1/p')
  [ -n "$llvm" ] || fail "the distribution has no package clang"
  unpack_packages "$work/tools.new" "clang-$llvm" "lld-$llvm" "llvm-$llvm" wasi-libc "libclang-rt-$llvm-dev-wasm32" tzdata \
    "libllvm$llvm" "libclang-cpp$llvm" "libclang-common-$llvm-dev" || fail "the compiler can't be downloaded"
  for tool in clang llvm-ar llvm-ranlib; do
    # The constants take the place of the time of the build, so that each build gives the same module.
    options=
    [ $tool = clang ] && options="--target=wasm32-wasi --sysroot=\$root/usr '-DDATE=\"1970\"' '-DTIME=\"0\"'"
    cat >"$work/tools.new/$tool" <<END
#!/bin/sh
root=\$(dirname "\$0")
PATH=\$root/usr/bin # clang finds the linker there, and no wasm-opt, which would slow down each link of configure
LD_LIBRARY_PATH=\$(printf '%s:' "\$root"/usr/lib/*-linux-* "\$root"/usr/lib/llvm-$llvm/lib)
export LD_LIBRARY_PATH
exec "\$root/usr/lib/llvm-$llvm/bin/$tool" $options "\$@"
END
    chmod +x "$work/tools.new/$tool"
  done
  mv "$work/tools.new" "$work/tools"
}

# Unpacks a source package of the distribution to $work/packages/<package>/source.
unpack_source() {
  rm -rf "$work/packages/$1"
  mkdir -p "$work/packages/$1"
  (cd "$work/packages/$1" && apt_here apt-get source --download-only "$1") || return 1
  logged dpkg-source --no-check -x "$work/packages/$1"/*.dsc "$work/packages/$1/source"
}

fetch_sources() {
  say "downloading the source of Python $version"
  release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
  [ "$release" = bookworm ] && release=trixie # bookworm has only Python 3.11
  sources_for "$release" deb-src
  apt_here apt-get update || fail "the package lists can't be read"
  unpack_source zlib || fail "the source of zlib can't be downloaded"
  rm -rf "$work/zlib" "$work/source.new"
  mv "$work/packages/zlib/source" "$work/zlib"
  if [ -n "${PYTHON_SOURCE:-}" ]; then
    cp -R "$PYTHON_SOURCE" "$work/source.new"
  else
    unpack_source "python$version" ||
      fail "there is no source of Python $version in this distribution: set PYTHON_SOURCE to a folder with it"
    mv "$work/packages/python$version/source" "$work/source.new"
  fi
  # The node allows fewer nested calls than Python expects here. Python's own limit, a RecursionError, has to come first.
  sed -i '/defined(__wasi__)/,/#else/s/Py_C_RECURSION_LIMIT 5000/Py_C_RECURSION_LIMIT 1200/' \
    "$work/source.new/Include/cpython/pystate.h"
  mv "$work/source.new" "$work/source"
}

# Prints the path of a Python of the same version that runs on this machine. It compiles the standard library.
find_python() {
  for python in "python$version" "$work/native/python"; do
    "$python" -c "import sys; sys.exit('%d.%d' % sys.version_info[:2] != '$version')" 2>/dev/null || continue
    command -v "$python"
    return
  done
  return 1
}

build_native() {
  say "building a Python $version for this machine, which compiles the other one"
  mkdir -p "$work/native"
  cd "$work/native"
  logged "$work/source/configure" --disable-test-modules --without-ensurepip CFLAGS="-O1 -g0" OPT=-DNDEBUG
  logged make -j2 python
  cd - >/dev/null
}

# TIME is a name in zlib, and the compiler's script defines it for Python.
build_zlib() {
  cd "$work/zlib"
  for file in adler32 compress crc32 deflate inffast inflate inftrees trees uncompr zutil; do
    logged "$work/tools/clang" -UTIME -O2 -c "$file.c"
  done
  logged "$work/tools/llvm-ar" rcs libz.a ./*.o
  cd - >/dev/null
}

# The source may have the patch of an earlier run.
patch_source() {
  [ ! -f "$work/source/caxton.patch" ] || logged patch -d "$work/source" -p1 --reverse -i caxton.patch
  rm -f "$work/source/caxton.patch"
  logged patch -d "$work/source" -p1 --forward -i "$recipe/assignments.patch"
  cp "$recipe/assignments.patch" "$work/source/caxton.patch"
}

build_wasm() {
  say "building Python for WebAssembly"
  patch_source
  build_zlib
  rm -rf "$work/wasm"
  mkdir -p "$work/wasm"
  cd "$work/wasm"
  for module in _codecs_cn _codecs_hk _codecs_iso2022 _codecs_jp _codecs_kr _codecs_tw _multibytecodec _lsprof _sqlite3 \
    _ssl _hashlib _ctypes _socket select _bz2 _lzma _uuid readline; do
    export "py_cv_module_$module=n/a"
  done
  logged env CONFIG_SITE="$work/source/Tools/wasm/config.site-wasm32-wasi" "$work/source/configure" \
    --host=wasm32-wasi --build="$("$work/source/config.guess")" --with-build-python="$python" \
    --disable-test-modules --without-ensurepip --with-pymalloc --disable-ipv6 \
    CC="$work/tools/clang" CPP="$work/tools/clang -E" AR="$work/tools/llvm-ar" RANLIB="$work/tools/llvm-ranlib" \
    READELF=true PKG_CONFIG=false ZLIB_CFLAGS="-I$work/zlib" ZLIB_LIBS="$work/zlib/libz.a" CFLAGS="-O2 -g0" OPT="-DNDEBUG -fwrapv"
  # The C library has this type, but not where configure looks for it.
  sed -i 's|/\* #undef SIZEOF_PTHREAD_T \*/|#define SIZEOF_PTHREAD_T 4|' pyconfig.h
  logged make -j2 "libpython$version.a" Modules/_decimal/libmpdec/libmpdec.a Modules/expat/libexpat.a \
    Modules/_hacl/libHacl_Hash_SHA2.a
  cd - >/dev/null
  touch "$work/wasm/built"
}

link() {
  say "adding the standard library"
  out=$work/out
  mkdir -p "$out"
  logged "$python" "$recipe/library.py" "$work/source/Lib" "$extensions/site" "$work/tools/usr/share/zoneinfo" "$out"
  emulated="-D_WASI_EMULATED_SIGNAL -D_WASI_EMULATED_GETPID -D_WASI_EMULATED_PROCESS_CLOCKS"
  for file in interpreter assignments library; do
    # shellcheck disable=SC2086 # This is a list.
    logged "$work/tools/clang" -O2 $emulated -I"$work/source/Include" -I"$work/source/Include/internal" -I"$work/wasm" \
      -I"$out" -c "$recipe/$file.c" -o "$out/$file.o"
  done
  for mark in start end; do
    logged "$work/tools/clang" "-DMARK=caxton_packages_$mark" -c "$recipe/mark.c" -o "$out/$mark.o"
  done
  # All that Python itself needs comes before the first mark, because the constants between the marks are missing until a
  # package is imported.
  # shellcheck disable=SC2046 # This is a list.
  logged "$work/tools/clang" -mexec-model=reactor "$out/interpreter.o" "$out/assignments.o" "$out/library.o" \
    "$work/wasm/libpython$version.a" $(find "$work/wasm/Modules" -name '*.a') "$work/zlib/libz.a" -o "$out/python.wasm" \
    -lwasi-emulated-signal -lwasi-emulated-getpid -lwasi-emulated-process-clocks -lm -ldl -lc \
    "$("$work/tools/clang" -print-libgcc-file-name)" "$out/start.o" "$extensions/rust.a" "$extensions/xxhash.a" "$out/end.o" \
    -Wl,-z,stack-size=1048576 -Wl,--stack-first -Wl,--gc-sections -Wl,--strip-all
  logged node "$recipe/add-library.ts" "$out/python.wasm" "$out/library" "$out/with-library.wasm"
  mv "$out/with-library.wasm" "$folder/python.wasm"
}

# Prints a heading with name, version and licence, which releases read, and the files with the texts.
notice() {
  printf '\n==== %s\n\n' "$1"
  shift
  cat "$@"
}

# Writes the licences of all that is in the interpreter.
write_notices() {
  docs=$work/tools/usr/share/doc
  version_in() { gzip -dc "$docs/$1"/changelog*.Debian.gz | sed -n '1s/.*(\(.*\)).*/\1/p'; }
  {
    notice "cpython $(sed -n 's/^#define PY_VERSION  *"\(.*\)"/\1/p' "$work/source/Include/patchlevel.h") Python-2.0" \
      "$work/source/LICENSE" "$work/source/Doc/license.rst"
    notice "zlib $(sed -n 's/^#define ZLIB_VERSION "\(.*\)"/\1/p' "$work/zlib/zlib.h") Zlib" "$work/zlib/LICENSE"
    notice "wasi-libc $(version_in wasi-libc) MIT" "$docs/wasi-libc/copyright"
    notice "tzdata $(version_in tzdata) LicenseRef-public-domain" "$docs/tzdata/copyright"
    cat "$extensions/notices.txt"
  } >"$folder/notices.txt"
}

has_python() {
  [ -n "$(find "$work/wasm/built" -newer "$recipe/build.sh" -newer "$recipe/assignments.patch" 2>/dev/null)" ]
}

build_python() {
  python=$(find_python) || { build_native && python=$(find_python); }
  has_python || build_wasm
}

if [ -f "$folder/python.wasm" ] && [ -z "$(find "$recipe" -newer "$folder/python.wasm")" ]; then
  say "$folder/python.wasm is up to date"
  exit
fi
mkdir -p "$work"
if command -v flock >/dev/null 2>&1; then
  exec 9>"$folder/lock"
  flock -n 9 || fail "another run is building it"
fi
need make cc patch dpkg-deb dpkg-source apt-get xz /usr/bin/python3
[ -d "$work/tools" ] || fetch_compiler
[ -d "$work/source" ] || fetch_sources
if ! has_packages; then
  { [ -d "$work/rust" ] && [ -x "$rust/bin/cargo" ]; } || fetch_rust
  fetch_packages
fi
rm -rf "$work/cache" "$work/lists" "$work/packages"
# Both at once, because each has long steps for one processor. Ctrl-C ends a pipe, but no job in the background.
{ has_packages || log=$work/rust.log build_rust; } | build_python
{ has_python && [ -f "$extensions/rust.a" ]; } || fail "the build failed, as the lines above say"
python=$(find_python)
has_packages || { build_xxhash && echo "$packages_key" >"$extensions/built"; }
write_notices
link
say "built $folder/python.wasm. Agents in Python can be deployed now."
