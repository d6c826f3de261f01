# docs/kubernetes.md shows how to install, scale and upgrade.

# Found a new cluster. It has no effect once the cluster has worked.
found: false
# Or become a further region of a running cluster: the host names of some of its nodes.
join: []

# The number of pods. Change it with `helm upgrade`, not with `kubectl scale`.
replicas: 3

# These four count at the first install. Do not change them afterwards.
cluster: dunlin # the same in all regions
region: ""
replicationFactor: 3 # copies of each key in this region; at most 9 in all regions together
partitions: 64 # a power of two, and at least ten times the number of nodes

image:
  repository: dunlin
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # as [{name: NAME}]

# The sections of docs/configuration.md, as {server: {redis_level: quorum}, log: {format: json}}.
settings: {}

redis:
  # A Secret with the key "password". Without it or TLS, the Redis port stays closed.
  passwordSecret: ""

http:
  # The HTTP API at port 7501. Like gRPC, it is open to all until you require logins.
  enabled: false

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it.
  secret: ""
  required: everything # or nodes, or nothing

storage:
  size: 10Gi # may be raised, if the storage class allows volume expansion
  className: "" # default: that of the Kubernetes cluster

resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# Of the controller, and of the Jobs that scale and back up.
jobResources:
  requests: { cpu: 100m, memory: 128Mi }
  limits: { memory: 1Gi }

service:
  # Other types also publish gRPC and HTTP, which the Redis password does not protect. Require logins first.
  type: ClusterIP
  annotations: {}
clusterDomain: cluster.local

onePodPerMachine: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# How long a deleted or evicted pod waits until the others can do without it. An update waits before it deletes a pod, without a limit.
terminationGracePeriodSeconds: 600

# A ServiceMonitor and a PrometheusRule, for the Prometheus Operator.
monitoring:
  enabled: false
  labels: {} # by which your Prometheus selects them
  interval: 15s

backup:
  # A PersistentVolumeClaim of yours, which outlives the release. Without it there are no backups.
  claim: ""
  schedule: "0 3 * * *"
  keep: 7
