# shellcheck shell=bash
# The scenarios for the runbooks. `scenarios` sources this file.

runbook() { guide=runbooks/kubernetes follow "$@"; }
backup_guide() { guide=kubernetes-backup follow "$@"; }
has_crashed() { kubectl logs rnacos-2 2>&1 | grep jsno; }
stops() { if runbook "$@"; then echo "not stopped: $*"; exit 1; fi; }

# Upgrades. Helm must print the warning $1; then runs the command below it.
follow_warning() {
  helm upgrade nacos packaging/helm -f values.yaml | tee notes
  grep -A 1 "^WARNING: $1" notes | tail -n 1 > advice
  bash -ex advice
  ready
}

# Deletes a pod. Its successor must have the latest write within 5 s after its start, although DNS has the old address.
replaced_pod_is_current() {
  local ip=10.213.0.250 current started took
  echo $ip > "$LAB/addresses/rollout.rnacos-1"
  kubectl delete pod rnacos-1
  answers true -X POST "$nacos/cs/configs?dataId=latest&group=g&content=latest"
  eventually answers latest --connect-timeout 0.3 "http://$ip:8848/nacos/v1/cs/configs?dataId=latest&group=g"
  eventually curl -sf -A kube-probe/1 "http://$ip:8848/nacos/v2/console/health/readiness"
  current=$(date +%s%3N)
  ready
  started=$(kubectl logs rnacos-1 --timestamps | sed -n '1s/ .*//p')
  took=$((current - $(date +%s%3N -d "$started")))
  echo "=== the replaced pod was current after $took ms"
  ((took < 5000))
}

# An upgrade from the released chart while a pod is down, then a mistyped setting, and pods that cannot be scheduled.
rollout() {
  enter rollout
  secret
  mkdir released
  git -C "$project" archive 1cf278ec:packaging/helm | tar -xC released
  # That chart has no value for the choice, which the current image needs.
  tag=next values 'env: { RNACOS_ENABLE_OPEN_API_AUTH: false }'
  sed -i /^clientAuthentication:/d values.yaml
  helm install nacos released -f values.yaml
  ready
  refused 'set `clientAuthentication` to its value' upgrade nacos --reuse-values
  refused 'set `clientAuthentication` to its value' upgrade nacos --reuse-values --set clientAuthentication=true
  first_requests
  begin_writes
  # No pod can get the address of the node.
  echo "$node" > "$LAB/addresses/rollout.rnacos-0"
  kubectl delete pod rnacos-0
  values
  refused 'would stop the majority' upgrade nacos
  (eventually kubectl wait statefulset/rnacos --for='jsonpath={.spec.updateStrategy.type}=OnDelete' && rm "$LAB/addresses/rollout.rnacos-0") &
  runbook 'Repair a failing pod'

  helm upgrade nacos packaging/helm -f values.yaml --set env.RNACOS_LOG_FORMAT=jsno
  eventually has_crashed
  values "$(block Rollouts)"
  helm upgrade nacos packaging/helm -f values.yaml
  ready
  helm upgrade nacos packaging/helm -f values.yaml --set replicas=5,nodeSelector.disk=none
  kubectl wait pvc/data-rnacos-4 --for=create
  helm upgrade nacos packaging/helm -f values.yaml
  ready
  runbook 'Inspect the data of a pod'
  runbook 'Inspect the data of a pod' 2
  replaced_pod_is_current
  has_members 3
  end_writes
  leave
}

# A first installation with a mistyped setting, an abandoned repair, a recovery from the last pod, and a scheduled backup.
repairs() {
  enter repairs
  secret
  backup_claim
  local backup='backup: { existingClaim: backups, every: 1m }'
  values "$backup" 'env: { RNACOS_LOG_FORMAT: jsno }'
  helm install nacos packaging/helm -f values.yaml
  eventually has_crashed
  values "$backup"
  follow_warning 'most pods are not ready'
  first_requests
  kubectl patch statefulset rnacos -p 'spec: { updateStrategy: { type: OnDelete, rollingUpdate: null } }'
  follow_warning 'the update strategy is OnDelete'

  kubectl delete pvc data-rnacos-0 data-rnacos-1 --wait=false
  kubectl delete pod rnacos-0 rnacos-1
  # From here on, the runbooks use `helm template | kubectl apply`. The operator first chooses an empty pod.
  export prelude
  prelude=$(guide=runbooks/kubernetes block 'Without Helm')
  survivor=rnacos-0 stops 'Recover from quorum loss' 2
  survivor=rnacos-2 runbook 'Recover from quorum loss' 2
  survivor=rnacos-1 stops 'Recover from quorum loss' 2
  has_members 3

  runbook 'Access the files of a pod'
  kubectl cp -c files values.yaml rnacos-0:/proc/1/root/data/copied
  kubectl cp -c files rnacos-0:/proc/1/root/data/copied copied
  cmp values.yaml copied
  has_downloaded() { runbook 'Access the files of a pod' 2 && in_pod backup cat - first --group g < cluster.backup; }
  eventually has_downloaded
  answers true -X POST "$nacos/cs/configs?dataId=first&group=g&content=later"
  for step in 1 3; do runbook 'Restore a backup' $step; done
  nacos=http://$(address nacos):8848/nacos/v1
  has_members 3
  leave
}

refuses_to_bootstrap() { kubectl logs rnacos-0 2>&1 | grep 'this node has backups'; }

lose_all_volumes() {
  kubectl delete pvc -l app=rnacos --wait=false
  kubectl delete pod -l app=rnacos
  eventually refuses_to_bootstrap
  guide=runbooks/kubernetes-volumes-lost follow 'All volumes are lost'
  runbook 'Access the files of a pod'
}

# Loses all data volumes beside scheduled backups, twice: first it restores a backup, and then it starts afresh.
volumes() {
  enter volumes
  secret
  backup_claim
  values 'backup: { existingClaim: backups, every: 1m }'
  helm install nacos packaging/helm -f values.yaml
  ready
  first_requests
  has_second_backup() { [ "$(kubectl logs rnacos-0 | grep -c 'created backup')" -ge 2 ]; }
  eventually has_second_backup

  lose_all_volumes
  runbook 'Access the files of a pod' 2
  runbook 'Restore a backup' 3
  has_members 3

  lose_all_volumes
  guide=runbooks/kubernetes-volumes-lost follow 'All volumes are lost' 2
  eventually answers 'config data not exist' "$nacos/cs/configs?dataId=first&group=g"
  first_requests
  has_members 3
  leave
}

start_object_storage() {
  mkdir objects
  echo '{"identities": [{"name": "backup", "actions": ["Admin", "Read", "Write", "List"],
    "credentials": [{"accessKey": "ACCESS_KEY", "secretKey": "SECRET_KEY"}]}]}' > s3.json
  weed server -dir objects -ip "$node" -master.volumeSizeLimitMB 16 -volume.max 50 -s3 -s3.config s3.json > weed.log 2>&1 &
}

# A Java application that logs in, and listens to a config with a secret.
start_application() {
  local config='"client": "shop", "dataId": "shop.yaml", "group": "DEFAULT_GROUP"'
  exec 7> >(java -XX:+UseSerialGC -Duser.home=. -cp "$SDKS/java2/classes:$SDKS/java2/lib/*" Client 2.5.1 > application 2>&1)
  echo '{"id": 1, "op": "connect", "servers": ["nacos.drill:8848"], "namespace": "", "username": "shop", "password": "correct horse", '"$config}" >&7
  eventually grep -q '"id":1' application
  echo '{"id": 2, "op": "listen", "listener": "shop", '"$config}" >&7
}

in_pod() { kubectl exec -i rnacos-0 -- rnacos "$@"; }

application_receives() {
  in_pod config put shop.yaml <<< "$1: \${rnacos.secret.db}"
  timeout 180 bash -c "until grep '$1: hidden-value' application; do sleep 1; done"
}

# Loses the password, then two volumes, then the namespace.
drill() {
  enter drill
  start_object_storage
  follow Kubernetes
  follow 'Key for secrets'
  upgrade "$(block 'Key for secrets' 2)"
  first_requests
  in_pod secret set db <<< hidden-value
  in_pod user add shop --password-stdin <<< 'correct horse'
  in_pod role add shop shop < /dev/null
  for resource in 'public:*:*' 'public:*:secret/db'; do in_pod permission grant shop "$resource" r < /dev/null; done
  start_application
  application_receives installed

  local password
  password=$(runbook 'Reset the administrator password' | sed -n 's/^password: //p')
  logs_in() { curl -sf -o /dev/null "$nacos/auth/login" -d username=nacos --data-urlencode "password=$password"; }
  eventually logs_in

  kubectl delete pvc data-rnacos-1 data-rnacos-2 --wait=false
  kubectl delete pod -l app=rnacos
  runbook 'Serve reads without a quorum'
  eventually answers hello "$nacos/cs/configs?dataId=first&group=g"
  application_reads() {
    echo '{"id": 3, "op": "get", "client": "shop", "dataId": "first", "group": "g", "timeoutMs": 3000}' >&7
    grep '"ok":"hello"' application
  }
  eventually application_reads
  kubectl wait pod/rnacos-0 --for='jsonpath={.status.containerStatuses[0].started}=true'
  for step in 1 2; do survivor=rnacos-0 runbook 'Recover from quorum loss' $step; done
  has_members 3
  application_receives recovered

  backup_guide 'Store the keys outside the cluster'
  sed -i "s|https://s3.example.com|http://$node:8333|" backup.env
  backup_guide 'Enable the job'
  xargs -a backup.env -d '\n' bash -c 'env "$@" rclone cat :s3:backups' - > stored
  [ "$(head -c 6 stored)" = RCLONE ]
  kubectl delete namespace drill
  enter drill
  backup_guide 'Download a backup'
  for step in 2 3; do runbook 'Restore a backup' $step; done
  application_receives restored
  # Again, to replace a running cluster.
  for step in 1 3; do runbook 'Restore a backup' $step; done
  nacos=http://$(address nacos):8848/nacos/v1
  has_members 3
  logs_in
  [[ $(in_pod config get shop.yaml < /dev/null) = recovered:* ]]
  application_receives replaced
  leave
}
