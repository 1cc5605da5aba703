#!/usr/bin/env bash
# Where the CPU of a request goes, for one node and for the baseline server: µs by layer, and the function that takes most.
#   CARGO_PROFILE_RELEASE_STRIP=none cargo build --release -p rnacos -p loadtest && loadtest/profile.sh [WORK…]
# WORK is a value of `loadtest run --work`. Needs `perf`, and the permission to profile the kernel.
set -euo pipefail
# shellcheck source=loadtest/node.sh
. "$(dirname "$0")/node.sh"
works=("$@")
[ $# -gt 0 ] || works=(write grpc-write register grpc-register)

start_baseline() {
  mkdir "$scratch/db"
  "$built/loadtest" baseline-server --port "$RNACOS_HTTP_PORT" --dir "$scratch/db" > "$scratch/log" &
  started=$!
  until (exec 3<> "/dev/tcp/127.0.0.1/$RNACOS_HTTP_PORT") 2> /dev/null; do
    kill -0 "$started"
    sleep 0.1
  done
}

requests() {
  "$built/loadtest" run --address "127.0.0.1:$RNACOS_HTTP_PORT" --pid "$started" --work "$1" --check length --seconds 4 --warm-up 1
}

# A sample belongs to its thread, or in a worker to the crate of its function. An inlined function counts for its caller.
by_layer() {
  awk -F '\t' -v cpu="$1" '
    /^#/ || NF < 3 { next }
    { gsub(/^ +| +$/, "", $2); sub(/ +$/, "", $3); samples = $1 + 0; all += samples; functions[$3] += samples }
    $2 ~ /^applier/                               { layers["applier"] += samples; next }
    $2 ~ /^(state-|fjall)/                        { layers["state writer"] += samples; next }
    $2 ~ /^(log-|baseline-log)/                      { layers["log writer"] += samples; next }
    $3 ~ /^\[k\]|recv|send|writev|epoll|syscall/  { layers["kernel"] += samples; next }
    $3 ~ /(rnacos|domain|engine|raft|proto|loadtest|md5)::/ { layers["own code"] += samples; next }
    $3 ~ /(hyper|h2|http|httparse|tokio|mio)::/   { layers["HTTP and tokio"] += samples; next }
                                                  { layers["memory and other libraries"] += samples }
    END {
      printf "  %-28s %6.1f µs\n", "all", cpu
      split("kernel,HTTP and tokio,memory and other libraries,own code,log writer,applier,state writer", order, ",")
      for (i = 1; i in order; i++) printf "  %-28s %6.1f\n", order[i], cpu * layers[order[i]] / all
      for (name in functions) if (functions[name] > functions[largest]) largest = name
      printf "  largest function: %.1f %%, %s\n", 100 * functions[largest] / all, substr(largest, 5, 70)
    }'
}

# Sampling costs CPU itself, so the total comes from a turn without it.
profile() {
  local cpu
  cpu=$(requests "$1" | sed -E 's/.* ([0-9.]+) µs CPU.*/\1/')
  perf record --quiet --freq 3000 --pid "$started" --output "$scratch/samples" -- sleep 5 &
  requests "$1" > /dev/null
  wait $!
  perf report --input "$scratch/samples" --stdio --quiet --fields sample,comm,sym --field-separator $'\t' | by_layer "$cpu"
}

for work in "${works[@]}"; do
  for server in baseline rnacos; do
    echo "== $work, $server"
    if [ "$server" = baseline ]; then start_baseline; else start; fi
    profile "$work"
    stop
    rm -rf "$scratch/db"
  done
done
