# The nodes find one another by name, also before they serve.
# A client is its connection, so a service mesh must pass the gRPC port as plain TCP.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Values.name }}
  labels: { app: {{ .Values.name }}, app.kubernetes.io/name: rnacos, app.kubernetes.io/component: nodes }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ .Values.name }} }
  ports:
    - { name: http, port: 8848 }
    - { name: grpc, appProtocol: tcp, port: 9848 }
---
# What applications connect to.
{{- $service := .Values.service }}
{{- $hasNodePorts := eq $service.type "NodePort" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $service.name }}
  labels: { app: {{ .Values.name }} }
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- if and (eq $service.type "LoadBalancer") $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson $service.loadBalancerSourceRanges }}
  {{- end }}
  {{- if $service.onlyPod }}
  publishNotReadyAddresses: true
  {{- end }}
  selector: { app: {{ .Values.name }}{{ with $service.onlyPod }}, statefulset.kubernetes.io/pod-name: {{ . }}{{ end }} }
  ports:
    - { name: http, port: 8848{{ if $hasNodePorts }}, nodePort: {{ int $service.nodePort }}{{ end }} }
    - { name: grpc, appProtocol: tcp, port: 9848{{ if $hasNodePorts }}, nodePort: {{ add $service.nodePort 1000 }}{{ end }} }
    {{- with (.Values.env | default dict).RNACOS_DNS_PORT }}
    - { name: dns, port: {{ int . }}, protocol: UDP }
    - { name: dns-tcp, port: {{ int . }}, protocol: TCP }
    {{- end }}
