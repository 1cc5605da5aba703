{{/*
Checks that refuse an installation or upgrade before Helm changes anything.
Those with `lookup` ask the Kubernetes cluster. `helm template` has none, so they find nothing there.
*/}}

{{/* Values that contradict the chart. */}}
{{- define "rnacos.checkValues" }}
  {{- $members := "the members follow from `replicas`" }}
  {{- $ports := "the ports are 8848, 9848 and 10848" }}
  {{- $secret := "it comes from `existingSecret`" }}
  {{- $choice := "set `clientAuthentication` to its value instead" }}
  {{- $reserved := dict
    "RNACOS_ENABLE_OPEN_API_AUTH" $choice "NACOS_AUTH_ENABLE" $choice "NACOS_CORE_AUTH_ENABLED" $choice
    "POD_NAME" $members "RNACOS_RAFT_NODE_ID" $members "RNACOS_RAFT_NODE_ADDR" $members "RNACOS_RAFT_MEMBERS" $members
    "RNACOS_RAFT_AUTO_INIT" $members "RNACOS_RAFT_JOIN_ADDR" $members
    "RNACOS_HTTP_PORT" $ports "RNACOS_GRPC_PORT" $ports "RNACOS_HTTP_CONSOLE_PORT" $ports
    "RNACOS_CLUSTER_TOKEN" $secret "RNACOS_INIT_ADMIN_PASSWORD" $secret
    "RNACOS_MAINTENANCE_NODES" "it follows from `maintenance`"
    "RNACOS_DATA_DIR" "the data must stay on the volume at /data" }}
  {{- range $value, $names := dict
    "tls.secretName" (ternary (list) (list "RNACOS_GRPC_TLS_CERT_FILE" "RNACOS_GRPC_TLS_KEY_FILE") (empty .Values.tls.secretName))
    "secretsKey" (ternary (list) (list "RNACOS_SECRETS_KEY_FILE") (empty (.Values.secretsKey).secretName))
    "backup" (ternary (list) (list "RNACOS_BACKUP_DIR" "RNACOS_BACKUP_EVERY" "RNACOS_BACKUP_KEEP") (empty .Values.backup.existingClaim)) }}
    {{- range $names }}{{ $_ := set $reserved . (printf "it follows from `%s`" $value) }}{{ end }}
  {{- end }}
  {{- /* `helm upgrade --reuse-values` cannot remove a setting from `env`, so the same choice may stay there. */}}
  {{- if eq (toString (.Values.env).RNACOS_ENABLE_OPEN_API_AUTH) (toString .Values.clientAuthentication) }}
    {{- $_ := unset $reserved "RNACOS_ENABLE_OPEN_API_AUTH" }}
  {{- end }}
  {{- range $name, $_ := .Values.env }}
    {{- with get $reserved $name }}{{ fail (printf "Remove %s from `env`: %s." $name .) }}{{ end }}
  {{- end }}
  {{- if hasKey (.Values.podLabels | default dict) "app" }}
    {{- fail "Remove `app` from `podLabels`: the StatefulSet finds its pods by this label." }}
  {{- end }}
  {{- $pods := list }}
  {{- range until (int .Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $.Values.name .) }}{{ end }}
  {{- range append (ternary .Values.maintenance (list) (kindIs "slice" .Values.maintenance)) .Values.service.onlyPod | compact }}
    {{- if not (has . $pods) }}{{ fail (printf "%s is not a pod of this cluster: %s." . (join ", " $pods)) }}{{ end }}
  {{- end }}
  {{- if eq .Values.name .Values.service.name }}
    {{- fail "`name` and `service.name` must differ: the nodes find one another through a Service of their own." }}
  {{- end }}
{{- end }}

{{/* A default would either open the data, or cut off the applications of an existing cluster. */}}
{{- define "rnacos.checkClientAuthentication" }}
  {{- if not (has (toString .Values.clientAuthentication) (list "true" "false" "observe")) }}
    {{- fail (join "\n" (list
      "Choose whether applications must log in. Add one of these lines to your values:"
      "  clientAuthentication: true      # recommended: applications must log in"
      "  clientAuthentication: false     # anyone who reaches the pods can read and change configs and services"
      "  clientAuthentication: observe   # like false, but the nodes list the clients that true would reject"
      "For an existing cluster, choose true if it requires logins, also through the authentication switch. Otherwise choose observe, and then follow docs/guides/authentication-rollout.md.")) }}
  {{- end }}
{{- end }}

{{/* Under another name, the pods would get empty volumes and found a second cluster. */}}
{{- define "rnacos.checkName" }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $isOfRelease := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name }}
    {{- /* A chart that includes this one can have other StatefulSets, and can include it twice. */}}
    {{- $isOfChart := eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) $.Chart.Name }}
    {{- if and $isOfRelease $isOfChart (ne .metadata.name $.Values.name) }}
      {{- fail (printf "`name` cannot change: the new pods would found a second, empty cluster. Set it to %s." .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* A size such as 10Gi, in bytes. Kubernetes stores 1024Gi as 1Ti, so texts cannot be compared. */}}
{{- define "rnacos.bytes" }}
  {{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
  {{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .)) | int64 }}
{{- end }}

{{/* Kubernetes refuses other volumes for a StatefulSet, but only after Helm has changed the other objects. */}}
{{- define "rnacos.checkStorage" }}
  {{- $name := .Values.name }}
  {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
    {{- $claim := (first .spec.volumeClaimTemplates).spec }}
    {{- $class := $claim.storageClassName | default "" }}
    {{- if ne $class ($.Values.storage.className | default "") }}
      {{- fail (printf "`storage.className` cannot change. Set it to %q." $class) }}
    {{- end }}
    {{- $size := $claim.resources.requests.storage }}
    {{- if ne (include "rnacos.bytes" $size) (include "rnacos.bytes" $.Values.storage.size) }}
      {{- $kubectl := printf "\n  kubectl -n %s" $.Release.Namespace }}
      {{- $patch := printf `'{"spec":{"resources":{"requests":{"storage":"%s"}}}}'` $.Values.storage.size }}
      {{- $text := printf "An upgrade cannot change `storage.size`, which is %s. To enlarge the volumes while the pods run, first do this:" $size }}
      {{- range until (int .spec.replicas) }}
        {{- $text = printf "%s%s patch pvc data-%s-%d -p %s &&" $text $kubectl $name . $patch }}
      {{- end }}
      {{- fail (printf "%s%s delete statefulset %s --cascade=orphan" $text $kubectl $name) }}
    {{- end }}
  {{- end }}
{{- end }}

{{/*
A member without a pod still counts for the majority. The chart cannot ask the nodes for their members. So a node counts as one
while its volume is kept or its pod is ready. Both end when it is removed properly: a removed node stops, and cannot return with
its old data. Volumes also outlast `kubectl scale` and `helm uninstall`.
*/}}
{{- define "rnacos.checkMembers" }}
  {{- $name := .Values.name }}
  {{- $kubectl := printf "\n  kubectl -n %s" .Release.Namespace }}
  {{- $steps := "" }}
  {{- $count := 0 }}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $ordinal := regexFind "[0-9]+$" .metadata.name | atoi }}
    {{- $podName := printf "%s-%d" $name $ordinal }}
    {{- if and (eq .metadata.name (print "data-" $podName)) (ge $ordinal (int $.Values.replicas)) }}
      {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
      {{- $isReady := include "rnacos.isReady" $pod }}
      {{- /* No pod has ever run with a claim that is still unbound. */}}
      {{- if or $isReady (and (not .metadata.deletionTimestamp) (ne (dig "status" "phase" "" .) "Pending")) }}
        {{- $count = max $count (add1 $ordinal) }}
        {{- $own := "" }}
        {{- /* A pod that stops gets no more requests, so none fails at its removal. One of two is needed for the majority. */}}
        {{- if and $isReady (gt $ordinal 1) }}{{ $own = printf "%s delete pod %s &&" $kubectl $podName }}{{ end }}
        {{- $own = printf "%s%s exec %s-0 -- rnacos cluster remove %d &&" $own $kubectl $name (add1 $ordinal) }}
        {{- if $isReady }}{{ $own = printf "%s%s wait pod/%s --for=condition=Ready=false &&" $own $kubectl $podName }}{{ end }}
        {{- $steps = printf "%s%s delete pvc data-%s --wait=false &&%s" $own $kubectl $podName $steps }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if $steps }}
    {{- /* Nothing may be stopped or deleted unless the remaining members run. */}}
    {{- $guard := printf "%s wait --for=condition=Ready" $kubectl }}
    {{- range until (int .Values.replicas) }}{{ $guard = printf "%s pod/%s-%d" $guard $name . }}{{ end }}
    {{- $steps = printf "%s &&%s" $guard $steps | trimSuffix " &&" }}
    {{- fail (printf "`replicas` is %d, but the cluster has %d members, judging by its pods and volumes. Set it to %d, or first remove the others and their data:%s"
      (int .Values.replicas) $count $count $steps) }}
  {{- end }}
{{- end }}

{{/* Not empty if this pod is ready. */}}
{{- define "rnacos.isReady" }}
  {{- range dig "status" "conditions" list . }}
    {{- if and (eq .type "Ready") (eq .status "True") }}true{{ end }}
  {{- end }}
{{- end }}

{{/* What a rollout would do to the pods as they are now, as JSON. */}}
{{- define "rnacos.rolloutState" }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Values.name }}
  {{- $count := min .Values.replicas (dig "spec" "replicas" .Values.replicas $set) }}
  {{- $down := list }}
  {{- $ignored := list }}
  {{- range until (int $count) }}
    {{- $podName := printf "%s-%d" $.Values.name . }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
    {{- if and (include "rnacos.isReady" $pod) (not (dig "metadata" "deletionTimestamp" "" $pod)) }}
      {{- $ignored = $down }}
    {{- else }}
      {{- $down = append $down $podName }}
    {{- end }}
  {{- end }}
  {{- $isChanged := ne (dig "metadata" "annotations" "checksum/pods" "" $set) (include "rnacos.podChecksum" .) }}
  {{- $isPaused := eq (dig "spec" "updateStrategy" "type" "" $set) "OnDelete" }}
  {{- $isAutomatic := and $isChanged (not $isPaused) (ne (toString .Values.maintenance) "true") }}
  {{- $tolerated := div (sub $count 1) 2 }}
  {{- /* A replaced pod becomes ready only with a quorum. */}}
  {{- $stalls := and $isAutomatic (not (empty $set)) (gt (sub (len $down) 1) $tolerated) }}
  {{- $stopsMajority := and $isAutomatic (not (empty $ignored)) (gt (add1 (len $ignored)) $tolerated) }}
  {{- dict "down" $down "isPaused" $isPaused "stalls" $stalls "stopsMajority" $stopsMajority | toJson }}
{{- end }}

{{/*
Kubernetes replaces the pods from the highest ordinal down, and waits only for those that it has already replaced. So it stops
a ready pod although pods with lower ordinals are down. The rest must still be a majority.
*/}}
{{- define "rnacos.checkRollout" }}
  {{- $rollout := include "rnacos.rolloutState" . | fromJson }}
  {{- if $rollout.stopsMajority }}
    {{- fail (printf "The rollout would stop the majority, because these pods are not ready: %s. Wait for them. If this upgrade repairs them, see docs/operations/runbooks/kubernetes.md#repair-a-failing-pod" (join ", " $rollout.down)) }}
  {{- end }}
{{- end }}
