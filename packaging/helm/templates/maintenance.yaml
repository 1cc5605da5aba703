# Pods read this when they start. A change of the pod template would need a rollout, which cannot proceed without a quorum.
# It exists even without maintenance, because `kubectl apply` deletes no objects.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Values.name }}-maintenance
  labels: { app: {{ .Values.name }} }
data:
  nodes: {{ if not .Values.maintenance }}""{{ else if kindIs "bool" .Values.maintenance }}all{{ else }}{{ join "," .Values.maintenance | quote }}{{ end }}
