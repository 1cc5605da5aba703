#!/usr/bin/env bash
# How long developers wait for the compiler: the first run, the first test, and each step after a changed line.
# `bash loadtest/waits.sh` builds everything in its own directory.
# `--changed` measures only the steps after a changed line, with the builds that exist. Compare processor time ("user"
# and "sys") if other programs run.
set -euo pipefail
cd "$(dirname "$0")/.."
# A handler, a setting, and a file of the sync.
changed_files=(crates/http/src/config/v1.rs crates/settings/src/definitions.rs crates/sync/src/follow.rs)
scratch=$(mktemp -d)
tar -cf "$scratch/kept.tar" "${changed_files[@]}"
trap 'tar -xmf "$scratch/kept.tar"; rm -rf "$scratch"' EXIT

measure() {
  local name=$1
  shift
  local TIMEFORMAT="$name: %R s, %U s user, %S s sys"
  time "$@" >/dev/null 2>&1 || { echo "this failed: $*" >&2; exit 1; }
}

if [ "${1:-}" != --changed ]; then
  export CARGO_TARGET_DIR=$scratch/target
  cargo fetch --locked
  measure 'first run, cargo run' cargo build
  measure 'then the first test' cargo test --workspace --no-run
  measure 'first check' cargo check
fi

for step in 'check' 'build' 'test --workspace --no-run'; do
  # A build without the change comes first, so that each step starts from the same state.
  # shellcheck disable=SC2086 # The words of a step are its arguments.
  cargo $step >/dev/null 2>&1
  for changed in "${changed_files[@]}"; do
    sed -i '1s/$/ /' "$changed"
    # shellcheck disable=SC2086
    measure "after a changed line in $changed, cargo $step" cargo $step
  done
done
