{{- with .Values.maintenance -}}
# Pods read this when they start. A change of the pod template would need a rollout, which cannot proceed without a quorum.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Values.name }}-maintenance
  labels: { app: {{ $.Values.name }} }
data:
  nodes: {{ if kindIs "bool" . }}all{{ else }}{{ join "," . | quote }}{{ end }}
{{- end }}
