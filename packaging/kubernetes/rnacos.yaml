# A cluster of three nodes. docs/operations/kubernetes.md, "Without Helm", tells how to use this file.
# Kubernetes rejects it until you replace [CHOOSE] below, which decides whether applications must log in.
# It is made from the chart in packaging/helm: REWRITE=1 cargo test --workspace --test project chart
# Checksum of the chart and of the text below: dbcf5c98
---
# Source: rnacos/templates/disruption-budget.yaml
# When machines are drained, one node stops at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rnacos
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rnacos }
---
# Source: rnacos/templates/maintenance.yaml
# Pods read this when they start. A change of the pod template would need a rollout, which cannot proceed without a quorum.
# It exists even without maintenance, because `kubectl apply` deletes no objects.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rnacos-maintenance
  labels: { app: rnacos }
data:
  nodes: ""
---
# Source: rnacos/templates/services.yaml
# The nodes find one another by name, also before they serve.
# A client is its connection, so a service mesh must pass the gRPC port as plain TCP.
apiVersion: v1
kind: Service
metadata:
  name: rnacos
  labels: { app: rnacos, app.kubernetes.io/name: rnacos, app.kubernetes.io/component: nodes }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: rnacos }
  ports:
    - { name: http, port: 8848 }
    - { name: grpc, appProtocol: tcp, port: 9848 }
---
# Source: rnacos/templates/services.yaml
# What applications connect to.
apiVersion: v1
kind: Service
metadata:
  name: nacos
  labels: { app: rnacos }
spec:
  type: ClusterIP
  selector: { app: rnacos }
  ports:
    - { name: http, port: 8848 }
    - { name: grpc, appProtocol: tcp, port: 9848 }
---
# Source: rnacos/templates/statefulset.yaml
# The nodes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rnacos
  labels: { app: rnacos, app.kubernetes.io/name: rnacos }
  annotations: { checksum/pods: "be062beedc66a1c5" }
spec:
  serviceName: rnacos
  replicas: 3
  # The first start needs all of them at once.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: rnacos }
  template:
    metadata:
      labels:
        app: rnacos
      annotations:
        prometheus.io/port: "8848"
        prometheus.io/scrape: "true"
    spec:
      terminationGracePeriodSeconds: 30
      # Otherwise a Service named rnacos-http would set the variable RNACOS_HTTP_PORT.
      enableServiceLinks: false
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: rnacos }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: rnacos }
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rnacos
          image: "rnacos:0.10.0"
          imagePullPolicy: IfNotPresent
          env:
            # Whether applications must log in: "true" (recommended), "false" or "observe".
            - { name: RNACOS_ENABLE_OPEN_API_AUTH, value: [CHOOSE] }
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: RNACOS_RAFT_NODE_ID, value: $(POD_NAME) }
            - { name: RNACOS_RAFT_NODE_ADDR, value: "$(POD_NAME).rnacos:9848" }
            # One address for each replica. A cluster is founded only if all of these answer, and none has data.
            - { name: RNACOS_RAFT_MEMBERS, value: "rnacos-0.rnacos:9848,rnacos-1.rnacos:9848,rnacos-2.rnacos:9848" }
            - name: RNACOS_CLUSTER_TOKEN
              valueFrom:
                secretKeyRef: { name: "rnacos", key: cluster-token }
            - name: RNACOS_INIT_ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: { name: "rnacos", key: password }
            - name: RNACOS_MAINTENANCE_NODES
              valueFrom:
                configMapKeyRef: { name: rnacos-maintenance, key: nodes, optional: true }
            # For commands such as `rnacos restore -`. An emptyDir volume would block `kubectl drain`.
            - { name: TMPDIR, value: /data }
          ports:
            - { name: http, containerPort: 8848 }
            - { name: grpc, containerPort: 9848 }
            - { name: console, containerPort: 10848 }
          # Without a quorum, a node serves reads but does not become ready. It must not be restarted for that.
          startupProbe:
            httpGet: { path: /nacos/v2/console/health/liveness, port: http }
            periodSeconds: 2
            failureThreshold: 900
          readinessProbe:
            httpGet: { path: /nacos/v2/console/health/readiness, port: http }
            # A pod that is restarted in order to be removed must not return to the Service first.
            initialDelaySeconds: 5
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /nacos/v2/console/health/liveness, port: http }
            periodSeconds: 10
            failureThreshold: 6
          # The services forget the pod in this time, so that no request reaches a server that has stopped.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          resources:
            limits:
              memory: 3Gi
            requests:
              cpu: 500m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
