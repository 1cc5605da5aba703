#!/usr/bin/env bash
# The CPU time of `config promote` for Spring configs that have marked keys and one changed value, in the server and in the
# command together:
#   cargo build --release && loadtest/promotion.sh [CONFIGS]
# CARGO_TARGET_DIR selects another build.
set -euo pipefail
configs=${1:-5000}
# shellcheck source=loadtest/node.sh
. "$(dirname "$0")/node.sh"

# write_configs NAMESPACE POOL_SIZE
write_configs() {
  mkdir -p "$scratch/$1/shop"
  awk -v directory="$scratch/$1/shop" -v stage="$1" -v pool="$2" -v count="$configs" 'BEGIN {
    for (number = 0; number < count; number++) {
      file = directory "/service-" number ".yaml"
      printf "spring:\n  datasource:\n    url: jdbc:mysql://mysql.%s/db%d\n    hikari:\n      maximum-pool-size: %d\n",
        stage, number, pool > file
      print "routes:" > file
      for (route = 0; route < 5; route++)
        printf "  - id: route-%d\n    uri: http://api-%d.%s\n    timeout: %d\n", route, route, stage, number > file
      print "features:" > file
      for (feature = 0; feature < 40; feature++) printf "  feature-%d: value-%d\n", feature, number + feature > file
      close(file)
    }
  }'
}

server_ms() { awk -v ticks="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / ticks) }' "/proc/$started/stat"; }

# measure LABEL ARGUMENT...
measure() {
  local label=$1 before command_ms server_used_ms TIMEFORMAT='%U %S'
  shift
  before=$(server_ms)
  { time rnacos "$@" > "$scratch/output" 2> "$scratch/errors"; } 2> "$scratch/time"
  command_ms=$(awk '{ print int(($1 + $2) * 1000) }' "$scratch/time")
  server_used_ms=$(($(server_ms) - before))
  echo "$label: $((server_used_ms + command_ms)) ms of CPU (server $server_used_ms, command $command_ms); $(tail -1 "$scratch/output")"
}

start
write_configs test 20
write_configs prod 10
for namespace in test prod; do
  rnacos namespace add "$namespace" > "$scratch/output"
  rnacos config push "$scratch/$namespace" -n "$namespace" --yes > "$scratch/output" 2>&1
done
rnacos namespace keys prod --add spring.datasource.url --add 'routes[*].uri' > "$scratch/output"

measure 'dry run' config promote test prod --dry-run
measure 'promotion' config promote test prod --yes
measure 'promotion without changes' config promote test prod --yes
rnacos config get service-0.yaml -g shop -n prod > "$scratch/output"
if ! grep -q 'maximum-pool-size: 20' "$scratch/output" || grep -q '\.test' "$scratch/output"; then
  echo 'VIOLATION: the promoted content is wrong'
  exit 1
fi
