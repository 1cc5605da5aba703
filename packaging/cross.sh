# Cross-compilation. Sourced by the scripts in this directory, which run in the repository root.
# Zig is the C compiler and the linker: pip install cargo-zigbuild ziglang

# Zig links against the symbols of this version of the C library, so the program runs with it and with all later ones.
glibc=2.17
windows=x86_64-pc-windows-gnullvm

fail() {
  echo "$0: $*" >&2
  exit 1
}

# need PROGRAM ADVICE
need() { command -v "$1" > /dev/null || fail "$1 is missing: $2"; }

has_library() { [ -d "$(rustc --print target-libdir --target "$1")" ]; }

# prepare_targets TARGET...
# The standard library of a target comes from rustup. If rustup cannot download it, it is built from source.
prepare_targets() {
  need cargo-zigbuild 'pip install cargo-zigbuild ziglang'
  local target sysroot
  sysroot=$(rustc --print sysroot)
  for target in "$@"; do
    has_library "$target" && continue
    [ -d "$sysroot/lib/rustlib/src/rust/library" ] ||
      fail "the standard library for $target is missing: rustup target add $*." \
        "Or put the files of rust-src in $sysroot/lib/rustlib/src"
    # Only this lets a stable compiler build the library.
    export RUSTC_BOOTSTRAP=1
  done
  # Panics name source files. Their paths must not depend on the machine.
  local flags=("--remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=/cargo" "--remap-path-prefix=$sysroot=/rust")
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}")
  export CARGO_ENCODED_RUSTFLAGS
}

# cross zigbuild|rustc|check TARGET [FLAGS OF CARGO]
cross() {
  local command=$1 target=$2 library=()
  shift 2
  has_library "$target" || library=('-Zbuild-std=std,panic_unwind')
  [[ $target != *-linux-gnu ]] || target+=.$glibc
  # The linker for Windows writes a timestamp into the binary.
  SOURCE_DATE_EPOCH=0 cargo-zigbuild "$command" --locked --bin rnacos --features mysql,sqlite --target "$target" "${library[@]}" "$@"
}
