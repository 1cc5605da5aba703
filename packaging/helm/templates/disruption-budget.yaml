# When machines are drained, one node stops at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Values.name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: {{ .Values.name }} }
