{{- if .Values.serviceMonitor.enabled -}}
# Prometheus scrapes each node once, also one that is not ready.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Values.name }}
  labels: {{- merge (dict) (.Values.serviceMonitor.labels | default dict) (dict "app" .Values.name) | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: { app: {{ .Values.name }}, app.kubernetes.io/component: nodes }
  endpoints:
    - {{ merge (dict) (.Values.serviceMonitor.endpoint | default dict) (dict "port" "http" "path" "/metrics") | toJson }}
{{- end }}
