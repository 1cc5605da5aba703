# The plain manifest of version 0.3, which the chart must be able to take over.
apiVersion: v1
kind: Service
metadata:
  name: rnacos
  labels: { app: rnacos }
spec:
  # The nodes find one another by name, also before they serve.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: rnacos }
  ports:
    - { name: http, port: 8848 }
    - { name: grpc, port: 9848 }
---
# What applications connect to.
apiVersion: v1
kind: Service
metadata:
  name: nacos
  labels: { app: rnacos }
spec:
  selector: { app: rnacos }
  ports:
    - { name: http, port: 8848 }
    - { name: grpc, port: 9848 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rnacos
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: rnacos }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rnacos
  labels: { app: rnacos }
spec:
  serviceName: rnacos
  replicas: 3
  # The first start needs all of them at once.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: rnacos }
  template:
    metadata:
      labels: { app: rnacos }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8848"
    spec:
      terminationGracePeriodSeconds: 30
      # Otherwise a Service named rnacos-http would set the variable RNACOS_HTTP_PORT.
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: rnacos }
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: rnacos
          image: rnacos
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: RNACOS_RAFT_NODE_ID, value: $(POD_NAME) }
            - { name: RNACOS_RAFT_NODE_ADDR, value: "$(POD_NAME).rnacos:9848" }
            # Those that begin together. More replicas join by themselves; the list may stay as it is, unless it has one node.
            - { name: RNACOS_RAFT_MEMBERS, value: "rnacos-0.rnacos:9848,rnacos-1.rnacos:9848,rnacos-2.rnacos:9848" }
            - name: RNACOS_CLUSTER_TOKEN
              valueFrom:
                secretKeyRef: { name: rnacos, key: cluster-token }
            - name: RNACOS_INIT_ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: { name: rnacos, key: password }
          ports:
            - { name: http, containerPort: 8848 }
            - { name: grpc, containerPort: 9848 }
          # A node waits for the others before it serves, and a new one takes the data over first.
          startupProbe:
            httpGet: { path: /nacos/v2/console/health/readiness, port: http }
            periodSeconds: 2
            failureThreshold: 900
          readinessProbe:
            httpGet: { path: /nacos/v2/console/health/readiness, port: http }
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
            requests: { cpu: 500m, memory: 256Mi }
            limits: { memory: 2Gi }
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
