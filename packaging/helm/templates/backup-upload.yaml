{{- $upload := .Values.backupUpload | default dict }}
{{- if $upload.secretName }}
{{- $needsDefaults := "`backupUpload` needs `image` and `schedule`. Use --reset-then-reuse-values instead of --reuse-values." }}
{{- $rclone := required $needsDefaults $upload.image }}
{{- $scheme := ternary "https" "http" (eq (toString (.Values.env).RNACOS_HTTP_TLS_REQUIRED) "true") }}
{{- $url := $upload.url | default (printf "%s://%s:8848" $scheme .Values.service.name) }}
{{- /* An image of the previous release needs --require-current to refuse a stale backup. */}}
{{- $needsFlag := regexMatch ":v?0\\.9\\b" (include "rnacos.image" .) }}
{{- $mounts := list (dict "name" "backup" "mountPath" "/backup") }}
{{- if .Values.tls.secretName }}{{ $mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) }}{{ end }}
{{- $container := dict
  "envFrom" (list (dict "secretRef" (dict "name" $upload.secretName)))
  "resources" ($upload.resources | default dict)
  "securityContext" (dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")))
  "volumeMounts" $mounts | toYaml -}}
# Each step runs only if the previous one has succeeded. The remote `:crypt:` fails without a password.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ trunc 45 .Values.name }}-backup
  labels: { app: {{ .Values.name }} }
spec:
  schedule: {{ required $needsDefaults $upload.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that hangs would prevent all later ones.
      activeDeadlineSeconds: 10800
      template:
        metadata:
          labels:
            app: {{ .Values.name }}-backup
            {{- with .Values.podLabels }}{{ toYaml . | nindent 12 }}{{ end }}
        spec:
          restartPolicy: Never
          {{- include "rnacos.podDefaults" . | nindent 10 }}
          {{- with .Values.podSecurityContext }}
          securityContext: {{- toYaml . | nindent 12 }}
          {{- end }}
          initContainers:
            # This command also verifies the file.
            - name: backup
              image: {{ include "rnacos.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              command: [rnacos, backup, /backup/$(POD_NAME).backup, {{ if $needsFlag }}--require-current, {{ end }}--url, {{ quote $url }}]
              env:
                - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
              {{- $container | nindent 14 }}
            - name: upload
              image: {{ quote $rclone }}
              command: [rclone, copy, --config=, --verbose, --immutable, /backup, ":crypt:"]
              {{- $container | nindent 14 }}
          containers:
            - name: compare
              image: {{ quote $rclone }}
              command: [rclone, check, --config=, --download, --one-way, /backup, ":crypt:"]
              {{- $container | nindent 14 }}
          volumes:
            - { name: backup, emptyDir: {} }
            {{- with .Values.tls.secretName }}
            - { name: tls, secret: { secretName: {{ quote . }} } }
            {{- end }}
{{- end }}
