#!/usr/bin/env bash
# Size of the program, and what some crates add to it. What logins with accounts of the company cost those who do not use
# them:
#   CARGO_PROFILE_RELEASE_STRIP=none cargo build --release
#   loadtest/size.sh target/release/rnacos identity ldap3 lber
# Functions of a crate that the compiler has merged into others are not counted.
set -euo pipefail
program=$1
shift
stripped=$(mktemp)
trap 'rm -f "$stripped"' EXIT
strip -o "$stripped" "$program"
echo "the program: $(($(stat -c %s "$stripped") / 1024)) KiB"
for crate in "$@"; do
  nm --print-size --radix=d --demangle "$program" |
    awk -v crate="$crate" '
      $3 ~ /^[a-zA-Z]$/ && $0 ~ "(^|[^A-Za-z0-9_])" crate "::" { bytes += $2; found = 1 }
      END { if (!found) { print "no function of " crate ": does the program have symbols?"; exit 1 }
            printf "%s: %d KiB\n", crate, bytes / 1024 }'
done
