{{- if .Values.ingress.enabled }}
{{- $host := required "Set `ingress.host` to the name of the web console, such as nacos.example.com." .Values.ingress.host -}}
# The port that serves only the web console.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Values.name }}-console
  labels: { app: {{ .Values.name }} }
spec:
  selector: { app: {{ .Values.name }} }
  ports:
    - { name: console, port: 10848 }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ .Values.name }}-console
  labels: { app: {{ .Values.name }} }
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecretName }}
  tls:
    - { hosts: [{{ quote $host }}], secretName: {{ quote . }} }
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ .Values.name }}-console, port: { name: console } }
{{- end }}
