{{- include "rnacos.checkValues" . }}
{{- include "rnacos.checkClientAuthentication" . }}
{{- include "rnacos.checkName" . }}
{{- include "rnacos.checkStorage" . }}
{{- include "rnacos.checkMembers" . }}
{{- include "rnacos.checkRollout" . }}
{{- $name := .Values.name }}
{{- $env := .Values.env | default dict }}
{{- $secretsKey := .Values.secretsKey | default dict }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}{{ $members = append $members (printf "%s-%d.%s:9848" $name . $name) }}{{ end -}}
# The nodes.
{{- /*
IMPORTANT: Kubernetes does not let `serviceName`, `podManagementPolicy`, `selector` and `volumeClaimTemplates` change. They must
stay as in all earlier versions of the chart and of the plain manifest.
*/}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: { app: {{ $name }}, app.kubernetes.io/name: {{ .Chart.Name }} }
  annotations: { checksum/pods: {{ include "rnacos.podChecksum" . | quote }} }
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # The first start needs all of them at once.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels:
        app: {{ $name }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ include "rnacos.gracePeriod" $env }}
      {{- include "rnacos.podDefaults" . | nindent 6 }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: {{ $name }} }
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}{{ toYaml . | nindent 8 }}{{ else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: {{ $name }} }
        {{- end }}
      {{- $security := deepCopy (.Values.podSecurityContext | default dict) }}
      {{- $sysctl := "net.ipv4.ip_unprivileged_port_start" }}
      {{- if and (lt (int ($env.RNACOS_DNS_PORT | default 1024)) 1024) (not (contains $sysctl (toJson $security))) }}
        {{- /* Pod Security `restricted` allows this setting. With a mapped port, the pod's own address would lack port 53. */}}
        {{- $_ := set $security "sysctls" (append ($security.sysctls | default list) (dict "name" $sysctl "value" "0")) }}
      {{- end }}
      {{- with $security }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: rnacos
          image: {{ include "rnacos.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            # Whether applications must log in: "true" (recommended), "false" or "observe".
            - { name: RNACOS_ENABLE_OPEN_API_AUTH, value: {{ toString .Values.clientAuthentication | quote }} }
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: RNACOS_RAFT_NODE_ID, value: $(POD_NAME) }
            - { name: RNACOS_RAFT_NODE_ADDR, value: "$(POD_NAME).{{ $name }}:9848" }
            # One address for each replica. A cluster is founded only if all of these answer, and none has data.
            - { name: RNACOS_RAFT_MEMBERS, value: {{ join "," $members | quote }} }
            - name: RNACOS_CLUSTER_TOKEN
              valueFrom:
                secretKeyRef: { name: {{ quote .Values.existingSecret }}, key: cluster-token }
            - name: RNACOS_INIT_ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ quote .Values.existingSecret }}, key: password }
            - name: RNACOS_MAINTENANCE_NODES
              valueFrom:
                configMapKeyRef: { name: {{ $name }}-maintenance, key: nodes, optional: true }
            {{- if not $env.TMPDIR }}
            # For commands such as `rnacos restore -`. An emptyDir volume would block `kubectl drain`.
            - { name: TMPDIR, value: /data }
            {{- end }}
            {{- if .Values.tls.secretName }}
            - { name: RNACOS_GRPC_TLS_CERT_FILE, value: /tls/tls.crt }
            - { name: RNACOS_GRPC_TLS_KEY_FILE, value: /tls/tls.key }
            {{- end }}
            {{- if $secretsKey.secretName }}
            - { name: RNACOS_SECRETS_KEY_FILE, value: /secrets-key/secrets.key }
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - { name: RNACOS_BACKUP_DIR, value: /backup }
            - { name: RNACOS_BACKUP_EVERY, value: {{ quote .Values.backup.every }} }
            - { name: RNACOS_BACKUP_KEEP, value: {{ include "rnacos.text" .Values.backup.keep | quote }} }
            {{- end }}
            {{- if and $env.RNACOS_DNS_PORT (not $env.RNACOS_DNS_HOST) }}
            - name: RNACOS_DNS_HOST
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            {{- end }}
            {{- range $setting, $value := omit $env "RNACOS_ENABLE_OPEN_API_AUTH" }}
            {{- if kindIs "map" $value }}
            - { name: {{ quote $setting }}, valueFrom: {{ toJson $value }} }
            {{- else if not (kindIs "invalid" $value) }}
            - { name: {{ quote $setting }}, value: {{ include "rnacos.text" $value | quote }} }
            {{- end }}
            {{- end }}
          ports:
            - { name: http, containerPort: 8848 }
            - { name: grpc, containerPort: 9848 }
            - { name: console, containerPort: 10848 }
          {{- $readiness := "httpGet: { path: /nacos/v2/console/health/readiness, port: http }" }}
          {{- $liveness := "httpGet: { path: /nacos/v2/console/health/liveness, port: http }" }}
          {{- /* The kubelet has no client certificate, and clear text is then accepted only from inside the pod. */}}
          {{- if eq (toString $env.RNACOS_HTTP_TLS_REQUIRED) "true" }}
            {{- $readiness = "exec: { command: [rnacos, health, --ready] }\ntimeoutSeconds: 5" }}
            {{- $liveness = "tcpSocket: { port: http }" }}
          {{- end }}
          # Without a quorum, a node serves reads but does not become ready. It must not be restarted for that.
          startupProbe: {{- $liveness | nindent 12 }}
            periodSeconds: 2
            failureThreshold: 900
          readinessProbe: {{- $readiness | nindent 12 }}
            # A pod that is restarted in order to be removed must not return to the Service first.
            initialDelaySeconds: 5
            periodSeconds: 5
          livenessProbe: {{- $liveness | nindent 12 }}
            periodSeconds: 10
            failureThreshold: 6
          # The services forget the pod in this time, so that no request reaches a server that has stopped.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if .Values.tls.secretName }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if $secretsKey.secretName }}
            # A directory, because Kubernetes does not update a file that is mounted with subPath.
            - { name: secrets-key, mountPath: /secrets-key, readOnly: true }
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - { name: backup, mountPath: /backup }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      {{- if or .Values.tls.secretName $secretsKey.secretName .Values.backup.existingClaim .Values.extraVolumes }}
      volumes:
        {{- with .Values.tls.secretName }}
        - { name: tls, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with $secretsKey.secretName }}
        - name: secrets-key
          secret:
            secretName: {{ quote . }}
            items: [{ key: {{ quote $secretsKey.key }}, path: secrets.key }]
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
