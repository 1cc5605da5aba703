{{/* Conversions of values. */}}

{{/* A value as text. Helm reads numbers from files as floats, and would print 10485760 as 1.048576e+07. */}}
{{- define "rnacos.text" }}
  {{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Seconds until Kubernetes kills a stopping pod, from `env`: the server's own time limit, and 20 s for the steps before it. */}}
{{- define "rnacos.gracePeriod" }}
  {{- add 20 (include "rnacos.text" .RNACOS_SHUTDOWN_TIMEOUT_SECOND | atoi | default 10) }}
{{- end }}

{{- define "rnacos.image" }}
  {{- printf "%s:%s" .Values.image.repository (include "rnacos.text" (.Values.image.tag | default .Chart.AppVersion)) | quote }}
{{- end }}

{{/* Changes whenever an upgrade may replace the pods. */}}
{{- define "rnacos.podChecksum" }}
  {{- $values := omit .Values "maintenance" "service" "ingress" "serviceMonitor" "backupUpload" "storage" }}
  {{- list .Chart.Version $values | toJson | sha256sum | trunc 16 }}
{{- end }}

{{/* Fields of the nodes' pods and the backup job's pods. */}}
{{- define "rnacos.podDefaults" -}}
# Otherwise a Service named rnacos-http would set the variable RNACOS_HTTP_PORT.
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 8 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}
