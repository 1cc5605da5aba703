#!/usr/bin/env bash
# What a page of a long list costs, and what others notice: names, patterns, contents, rights, instances.
#   cargo build --release && cargo build --release -p loadtest && loadtest/search.sh [CONFIGS [INSTANCES]]
set -euo pipefail
configs=${1:-1000000} instances=${2:-1000000}
# shellcheck source=loadtest/node.sh
. "$(dirname "$0")/node.sh"
admin='correct horse battery'
export RNACOS_INIT_ADMIN_PASSWORD=$admin

page() { curl -s -o "$scratch/page" -w '%{time_total}\n' -G "$url/v3/$1" -d pageNo=1 -d pageSize=100 -d "accessToken=$token" "${@:3}"; }

# The median of seven pages, in milliseconds, and how many there are in all.
median() {
  local took
  took=$(for _ in 1 2 3 4 5 6 7; do page "$@"; done | sort -n | sed -n 4p)
  printf '%-44s %7.1f ms  %s\n' "$2" "$(awk "BEGIN { print $took * 1000 }")" "$(grep -o '"totalCount":[0-9]*' "$scratch/page" || cut -c1-90 "$scratch/page")"
}

sign_in() { curl -s "$url/v1/auth/login" -d "username=$1" --data-urlencode "password=$admin" | grep -o '"accessToken":"[^"]*"' | cut -d'"' -f4; }

start
echo "== $configs configs"
load --keys "$configs" --seconds $((configs / 6000 + 1))
token=$(sign_in nacos)
list=admin/cs/config/list
page $list first -d search=blur -d pageSize=1 > "$scratch/told"
field() { grep -o "\"$1\":\"[^\"]*\"" "$scratch/page" | head -1 | cut -d'"' -f4; }
group=$(field groupName) data_id=$(field dataId)
pages() {
  median $list 'exact name' -d "dataId=$data_id" -d "groupName=$group" -d search=accurate
  median $list 'first page' -d search=blur
  median $list 'last page' -d search=blur -d "pageNo=$((configs / 100))"
  median $list 'pattern in the name' --data-urlencode 'dataId=*999*' -d search=blur
  median $list 'text in the contents' --data-urlencode 'configDetail=no such text' -d search=blur
}
pages
echo '== as a user who may read one group'
curl -sf "$url/v1/auth/users" -d "accessToken=$token" -d username=reader --data-urlencode "password=$admin" > "$scratch/made"
curl -sf "$url/v1/auth/roles" -d "accessToken=$token" -d username=reader -d role=reader > "$scratch/made"
curl -sf "$url/v1/auth/permissions" -d "accessToken=$token" -d role=reader -d "resource=public:$group:config/*" -d action=r > "$scratch/made"
token=$(sign_in reader)
pages
token=$(sign_in nacos)
curl -sf "$url/v1/auth/permissions" -d "accessToken=$token" -d role=reader -d 'resource=public:loadtest:naming/*' -d action=r > "$scratch/made"
echo '== reads of others, alone and beside searches'
others() { "$built/loadtest" run --address "127.0.0.1:$RNACOS_HTTP_PORT" --work read --keys 10000 --connections 16 --rate 2000 --seconds 8; }
others
{ for _ in $(seq 12); do page $list search --data-urlencode 'dataId=*999*' -d search=blur; page $list search --data-urlencode 'configDetail=no such text' -d search=blur; done; } > "$scratch/pages" &
searching=$!
others
wait "$searching"
if [ "$instances" -gt 0 ]; then
  echo "== $instances instances of $((instances / 10)) services"
  "$built/loadtest" bulk-registration --address "127.0.0.1:$RNACOS_HTTP_PORT" --over grpc --connections 100 --instances "$instances" \
    --services $((instances / 10)) --rest 60 > "$scratch/fill" &
  filling=$!
  until curl -s "$url/v3/admin/ns/ops/metrics?onlyStatus=false" | grep -q "\"instanceCount\":${instances}[,}]"; do sleep 1; done
  lists() {
    median admin/ns/service/list 'first page of services'
    median admin/ns/service/list 'last page of services' -d "pageNo=$((instances / 1000))"
    median admin/ns/service/list 'pattern in the name' -d 'serviceNameParam=999'
    median admin/ns/instance/list 'instances of one service' -d serviceName=load.fill.7 -d groupName=loadtest
    median console/rnacos/machines 'instances of one address' -d address=10.0.0.7
  }
  lists
  echo '== as a user who may read one group'
  token=$(sign_in reader)
  lists
  token=$(sign_in nacos)
  echo '== reads of others beside searches'
  { for _ in $(seq 40); do page admin/ns/service/list search -d 'serviceNameParam=999'; done; } > "$scratch/pages" &
  searching=$!
  others
  wait "$searching"
  wait "$filling"
fi
