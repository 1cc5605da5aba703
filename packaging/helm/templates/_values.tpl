{{/* Conversions of values. */}}

{{/* A value as text. Helm reads numbers from files as floats, and would print 10485760 as 1.048576e+07. */}}
{{- define "rnacos.text" }}
  {{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Seconds until Kubernetes kills a stopping pod, from `env`: the server's own time limit, and 20 s for the steps before it. */}}
{{- define "rnacos.gracePeriod" }}
  {{- add 20 (include "rnacos.text" .RNACOS_SHUTDOWN_TIMEOUT_SECOND | atoi | default 10) }}
{{- end }}
