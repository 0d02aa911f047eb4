# shellcheck shell=sh
# Steps of build.sh for the packages in the interpreter, which packages/requirements.txt lists. Their results are in
# $extensions: the Python files in site/, the compiled code in two archives, and the licences in notices.txt.
: "${work:?}" "${recipe:?}" "${log:?}"

extensions=$work/extensions
rust=${RUST_TOOLCHAIN:-$work/rust/usr}
rust_minor_min=88
# What the results depend on. Times of files would not do, because a checkout changes them.
packages_key=$(cat "$recipe/packages.sh" "$recipe"/packages/*.* | sha256sum)

has_packages() {
  [ "$(cat "$extensions/built" 2>/dev/null)" = "$packages_key" ]
}

# Prints the name of the distribution's Rust that is new enough. Debian keeps rustc-web up to date for its browsers.
rust_package() {
  for name in rustc-web rustc; do
    minor=$(apt_here apt-cache policy $name 2>&1 | sed -n 's/^ *Candidate: 1\.\([0-9]*\).*/\1/p')
    [ "${minor:-0}" -ge $rust_minor_min ] && echo $name && return
  done
  return 1
}

# Unpacks Rust, the source of its standard library and pip to $work/rust.
fetch_rust() {
  say "downloading Rust and pip"
  sources_for "$(. /etc/os-release && echo "${VERSION_CODENAME:-}")" deb
  add_security_sources
  apt_here apt-get update || fail "the package lists can't be read"
  set -- python3-pip-whl
  if [ -z "${RUST_TOOLCHAIN:-}" ]; then
    name=$(rust_package) || fail "this distribution has no Rust 1.$rust_minor_min or newer. With rustup: run \
'rustup component add rust-src', and set RUST_TOOLCHAIN to what 'rustc --print sysroot' prints"
    kind=${name#rustc}
    library=$(apt_here apt-cache depends "libstd-rust$kind-dev" 2>&1 | sed -n 's/.*Depends: \(libstd-rust.*\)$/\1/p')
    set -- "$@" "rustc$kind" "cargo$kind" "rust$kind-src" "libstd-rust$kind-dev" "$library"
  fi
  rm -rf "$work"/cache/archives/*.deb "$work/rust"
  unpack_packages "$work/rust.new" "$@" || fail "Rust can't be downloaded"
  mv "$work/rust.new" "$work/rust"
}

fetch_packages() {
  say "downloading pydantic and the other packages"
  mkdir -p "$extensions/backends/setuptools"
  cd "$extensions" || exit
  rm -rf built downloads sources site ./*.a
  cp -p "$recipe"/packages/*.* .
  cp metadata-backend.py backends/maturin.py
  cp metadata-backend.py backends/setuptools/build_meta.py
  touch backends/setuptools/__init__.py
  pip=$(echo "$work"/rust/usr/share/python-wheels/pip-*.whl)
  logged env PYTHONPATH="$PWD/backends:$pip" /usr/bin/python3 -S -m pip download \
    --requirement requirements.txt --dest downloads --require-hashes --no-deps --no-build-isolation --no-cache-dir \
    --ignore-requires-python --disable-pip-version-check
  for file in downloads/*; do
    to=sources/$(basename "$file" | cut -d - -f 1)
    mkdir -p "$to"
    case $file in
      *.whl) /usr/bin/python3 -m zipfile -e "$file" "$to" ;;
      *) tar -xzf "$file" -C "$to" --strip-components=1 --no-same-owner ;;
    esac
  done
  adapt_packages
  cd - >/dev/null || exit
}

adapt_packages() {
  # A build has one PyO3, with the features of all its users.
  sed -i 's/^crate-type = .*/crate-type = ["rlib"]/' sources/*/Cargo.toml sources/jiter/crates/jiter-python/Cargo.toml
  sed -i 's/^version = "0.29.0"/version = "0.30.1"/' sources/rpds_py/Cargo.toml
  sed -i '/"abi3-py310"/d; /"generate-import-lib"/d' sources/uuid_utils/Cargo.toml
  # Keeps cargo from building a package again that has not changed.
  touch -t 200001010000 sources/*/Cargo.toml sources/jiter/crates/jiter-python/Cargo.toml
  mkdir -p site/jiter site/rpds
  cp -R sources/annotated_types/annotated_types sources/pydantic/pydantic sources/typing_extensions/typing_extensions.py \
    sources/typing_inspection/typing_inspection sources/pydantic_core/python/pydantic_core \
    sources/ormsgpack/python/ormsgpack sources/uuid_utils/python/uuid_utils sources/xxhash/xxhash site
  # maturin would write these two files.
  echo 'from .jiter import *' >site/jiter/__init__.py
  echo 'from .rpds import *' >site/rpds/__init__.py
}

# Runs a program of Rust, with a cache and options of this build only.
rust_here() {
  program=$1
  shift
  # The first two variables let cargo build the standard library, which distributions lack for this target, from our copy.
  # `mvp` gives objects that the linker of LLVM 14 can read.
  RUSTC_BOOTSTRAP=1 __CARGO_TESTS_ONLY_SRC_ROOT=$extensions/library \
    RUSTFLAGS="-Ctarget-cpu=mvp -Clink-self-contained=no --remap-path-prefix=$work=." \
    LD_LIBRARY_PATH=$(printf '%s:' "$rust"/lib/*-linux-*)$rust/lib RUSTC=$rust/bin/rustc CARGO_HOME=$work/cargo \
    PYO3_CONFIG_FILE=$extensions/pyo3.txt "$rust/bin/$program" "$@"
}

# Copies the source of Rust's standard library, and gives its HashMap a fixed seed, for the reason in Cargo.toml.
copy_rust_library() {
  [ -d "$rust/lib/rustlib/src/rust/library" ] || fail "$rust has no source of Rust's library: rustup component add rust-src"
  rm -rf library
  cp -Rp "$rust/lib/rustlib/src/rust/library" library
  seeds=library/std/src/sys/random/mod.rs
  sed -i '/^pub fn hashmap_random_keys/,/^}/s/fill_bytes(&mut buf)/buf.fill(7)/' $seeds
  grep -q 'buf.fill(7)' $seeds || fail "this Rust seeds its hash maps in a new way: set RUST_TOOLCHAIN to a Rust 1.96"
  touch -r library/Cargo.toml $seeds
}

build_rust() {
  say "building the packages' code in Rust"
  cd "$extensions" || exit
  copy_rust_library
  rust_here cargo build --jobs 2 --locked --release --target wasm32-wasip1 --target-dir target \
    -Zbuild-std=std,panic_abort -Zbuild-std-features= --message-format=json-render-diagnostics 2>&1 >messages |
    tee "$log" | while read -r step crate _; do
    [ "$step" = Compiling ] || continue
    crates=$((${crates:-0} + 1))
    [ $((crates % 15)) != 0 ] || say "compiling crate $crates of some 125: $crate"
  done
  grep -q '"success":true' messages || failed cargo
  version_of_rust=$(rust_here rustc --version | cut -d ' ' -f 2)
  # The first is Debian's, the second is rustup's.
  for licence in "$rust"/share/doc/rustc*/copyright "$rust/share/doc/rust/COPYRIGHT-library.html"; do
    [ ! -f "$licence" ] || break
  done
  {
    notice "rust $version_of_rust MIT OR Apache-2.0" "$licence"
    /usr/bin/python3 notices.py messages
  } >notices.txt
  cp target/wasm32-wasip1/release/libcaxton_extensions.a rust.a
}

# Needs the headers that the build of Python writes.
build_xxhash() {
  cd "$extensions/sources/xxhash" || exit
  logged "$work/tools/clang" -O2 -DNDEBUG -I"$work/source/Include" -I"$work/wasm" -Ideps/xxhash \
    -c src/_xxhash.c deps/xxhash/xxhash.c
  logged "$work/tools/llvm-ar" rcs "$extensions/xxhash.a" _xxhash.o xxhash.o
  cd - >/dev/null || exit
}
