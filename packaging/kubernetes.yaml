# Three nodes of Dunlin in the namespace "dunlin". docs/install.md#kubernetes shows how to start and scale them.
apiVersion: v1
kind: Namespace
metadata:
  name: dunlin
  labels: { pod-security.kubernetes.io/enforce: restricted }
---
# A node reads this when it starts. After changing a setting: kubectl -n dunlin rollout restart statefulset/dunlin
apiVersion: v1
kind: ConfigMap
metadata: { name: dunlin, namespace: dunlin }
data:
  dunlin.toml: |
    cluster = "dunlin"
    partitions = 64  # cannot change later; at least ten times the number of nodes

    [server]
    redis_password_file = "/run/secrets/redis/password"
    shards = 1  # the default follows the machine's cores, and each further shard needs 416 MiB

    [[node]]
    id = "dunlin-0"
    client = "dunlin-0.nodes.dunlin.svc:7101"
    peer = "dunlin-0.nodes.dunlin.svc:7201"
    listen_client = "0.0.0.0:7101"
    listen_peer = "0.0.0.0:7201"
    redis = "0.0.0.0:6379"
    metrics = "0.0.0.0:7401"

    [[node]]
    id = "dunlin-1"
    client = "dunlin-1.nodes.dunlin.svc:7101"
    peer = "dunlin-1.nodes.dunlin.svc:7201"
    listen_client = "0.0.0.0:7101"
    listen_peer = "0.0.0.0:7201"
    redis = "0.0.0.0:6379"
    metrics = "0.0.0.0:7401"

    [[node]]
    id = "dunlin-2"
    client = "dunlin-2.nodes.dunlin.svc:7101"
    peer = "dunlin-2.nodes.dunlin.svc:7201"
    listen_client = "0.0.0.0:7101"
    listen_peer = "0.0.0.0:7201"
    redis = "0.0.0.0:6379"
    metrics = "0.0.0.0:7401"
---
# The names of the pods. Nodes become ready only after they have reached each other.
apiVersion: v1
kind: Service
metadata: { name: nodes, namespace: dunlin }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: dunlin }
  ports:
    - { name: peer, port: 7201, targetPort: peer }
    - { name: metrics, port: 7401, targetPort: metrics }
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata: { name: dunlin, namespace: dunlin }
spec:
  selector: { app.kubernetes.io/name: dunlin }
  ports:
    - { name: grpc, port: 7101, targetPort: grpc }
    - { name: redis, port: 6379, targetPort: redis }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: dunlin, namespace: dunlin }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: dunlin }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: dunlin, namespace: dunlin }
spec:
  replicas: 3
  serviceName: nodes
  podManagementPolicy: Parallel # the first node of a new cluster is not ready without the others
  minReadySeconds: 30 # in a rolling update, time to catch up before the next node stops
  selector:
    matchLabels: { app.kubernetes.io/name: dunlin }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dunlin }
    spec:
      terminationGracePeriodSeconds: 60 # a graceful shutdown takes at most 45
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise each mount touches all files. The node then takes its data for a copy, and does not vote on strict keys until it
        # has reached all other nodes.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # One node on each machine, and as few as possible in each zone. On a cluster of one machine, delete `affinity`.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: dunlin }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule would exclude all machines without a zone
          labelSelector:
            matchLabels: { app.kubernetes.io/name: dunlin }
      containers:
        - name: kvnode
          image: dunlin:0.3.0
          env:
            - name: DUNLIN_NODE
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: KV_ENDPOINTS, value: "127.0.0.1:7101" } # for kubectl exec
          ports:
            - { name: grpc, containerPort: 7101 }
            - { name: peer, containerPort: 7201 }
            - { name: redis, containerPort: 6379 }
            - { name: metrics, containerPort: 7401 }
          # /alive answers from the first moment of a start, so a long recovery needs no startup probe.
          livenessProbe:
            httpGet: { path: /alive, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/dunlin }
            - { name: redis, mountPath: /run/secrets/redis }
      volumes:
        - { name: config, configMap: { name: dunlin } }
        - { name: redis, secret: { secretName: redis } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
