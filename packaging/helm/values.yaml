# All values of the chart, with their defaults. values.schema.json refuses others.

# Required: whether applications must log in (docs/guides/client-authentication.md).
#   true      They must. Recommended.
#   false     Anyone who reaches the pods can read and change configs and services.
#   observe   Like false, but the nodes list the clients that `true` would reject.
clientAuthentication: ""

# Name of the StatefulSet, and so of the pods and their volumes. It cannot change later.
# A second cluster in the same namespace needs its own `name`, `service.name` and `existingSecret`.
name: rnacos

# Number of nodes. Three tolerate the loss of one, five the loss of two.
replicas: 3

# `true`, or a list of pod names. After their next start, these pods serve nothing, so that `kubectl exec` can restore or
# recover their data (docs/operations/runbooks/kubernetes.md).
maintenance: false

image:
  repository: rnacos
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets with logins for the registry.
  pullSecrets: []

# Secret with the keys `cluster-token` and `password` (of the first administrator). Create it before you install.
# The chart makes none: tools that render the chart again would change the token each time.
existingSecret: rnacos

# The limits for clients and instances follow from the memory limit: docs/operations/capacity.md.
resources:
  requests: { cpu: 500m, memory: 256Mi }
  limits: { memory: 3Gi }

# The data volume of each node. `helm uninstall` keeps these volumes.
storage:
  size: 10Gi
  # Empty: the default class. It cannot change later.
  className: ""

tls:
  # Secret with `tls.crt` and `tls.key`, which is mounted at /tls. All ports then accept TLS as well as clear text.
  secretName: ""

# The key file that encrypts secrets in configs (docs/guides/secrets.md). Nodes reload it when the Secret changes.
secretsKey:
  # Existing Kubernetes Secret that contains the file. Empty: secrets cannot be used.
  secretName: ""
  # Entry of that Secret. No other entry is mounted.
  key: secrets.key

backup:
  # PersistentVolumeClaim for scheduled backups. All pods mount it, so it needs the mode ReadWriteMany. Empty: no backups.
  # Do not give it the label `app` of the pods: the runbooks delete the data volumes by that label.
  existingClaim: ""
  every: 24h
  # Number of files that each node keeps.
  keep: 7

# A CronJob that takes a backup, verifies it, and uploads it with rclone, encrypted (docs/operations/kubernetes-backup.md).
backupUpload:
  # Secret with the environment variables of the job: an administrator's login, and the settings of rclone. Empty: no job.
  secretName: ""
  schedule: "0 3 * * *"
  # It needs only `rclone` on its PATH.
  image: rclone/rclone:1.73.3
  # Address of the cluster. Empty: the Service.
  url: ""
  resources:
    requests: { cpu: 50m, memory: 128Mi }

# The Service that applications connect to, with the ports 8848 and 9848.
service:
  name: nacos
  type: ClusterIP
  annotations: {}
  # With the type NodePort: the port for HTTP. gRPC gets this port + 1000, where SDKs look for it.
  nodePort: 30848
  # With the type LoadBalancer: the networks that may connect. Empty: all.
  loadBalancerSourceRanges: []
  # For reads without a quorum: the name of a pod that gets all connections, even if it is not ready.
  onlyPod: ""

# An Ingress for the web console. It does not lead to the API of applications.
ingress:
  enabled: false
  host: ""
  className: ""
  annotations: {}
  # Secret with the certificate for `host`. Empty: no TLS.
  tlsSecretName: ""

# A ServiceMonitor for the Prometheus Operator. The job is called `rnacos`, as the alarms expect.
serviceMonitor:
  enabled: false
  labels: {}
  # Further fields of its endpoint, such as `interval`, `scheme` or `tlsConfig`.
  endpoint: {}

# Settings of the server (docs/reference/settings.md), except those that the chart sets: members, ports, data folder
# and client authentication.
#   RNACOS_LOG_FORMAT: json
#   RNACOS_LDAP_BIND_PASSWORD: { secretKeyRef: { name: ldap, key: password } }
# With RNACOS_DNS_PORT and RNACOS_DNS_NAMESPACES, each pod answers DNS on its own address, and the Service gets that port.
env: {}

# For files that settings name, such as RNACOS_LDAP_CA_FILE.
extraVolumes: []
extraVolumeMounts: []

nodeSelector: {}
tolerations: []
# Empty: pods prefer different machines.
affinity: {}
# Empty: pods spread over zones as far as possible.
topologySpreadConstraints: []
priorityClassName: ""

podLabels: {}
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "8848"
# On OpenShift, which assigns the ids itself, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: { type: RuntimeDefault }
