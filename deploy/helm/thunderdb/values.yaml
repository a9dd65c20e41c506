# Number of nodes. Three is the minimum that tolerates a failure. Before you lower it, see README.md.
replicaCount: 3
# Lower replicaCount without checking that the other nodes can do without the pods that stop.
skipScaleDownCheck: false

image:
  repository: thunderdb # where you pushed the result of `docker build .`
  tag: latest # quote tags such as "1.0"
  pullPolicy: IfNotPresent
imagePullSecrets: []
# Keep the cluster at its feature level, so that a new image can be rolled back; see README.md.
holdFeatureLevel: false

# An existing Secret whose `token` key holds the cluster token; see README.md.
secret: thunderdb
# Load scoped client tokens from that Secret's `clients` key; see docs/operate/security.md.
clients: false

tls:
  # A Secret with ca.crt, tls.crt and tls.key. Without one, only the traffic between pods is encrypted, not that of clients.
  # A running cluster first needs --tls-optional; see README.md.
  secret: ""
  # Require client certificates (mTLS).
  clientAuth: false

# Serve the Redis protocol on port 6379.
redis: false
# Serve Redis Sentinel on port 26379, which is recommended for failover. It requires redis.
sentinel: false
# Serve Redis Cluster clients on ports 7000 and 17000.
redisClusterPorts: false
# The HOST of each pod for those clients. The default is the pod's name in the headless service.
redisClusterAdvertise: ""
# The HOST:PORT of each pod for Sentinel clients, such as "$(POD_NAME).db.example.org:6379" for clients
# outside of Kubernetes. The default is the pod's name in the headless service.
sentinelAdvertise: ""

# Scheduled backups; see README.md.
backup:
  target: "" # s3://BUCKET/PREFIX, or a directory on a volume that all pods share
  every: 1h
  keep: 168h # 0 keeps all backups

serviceAccount:
  create: false
  name: "" # with create, defaults to the name of the StatefulSet
  annotations: {} # for example, an IAM role for S3 backups

# Additional flags for `thunderdb serve`.
extraArgs: []
# Additions to the pod, in Kubernetes syntax.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# A node sizes its caches and buffers from the memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

persistence:
  size: 10Gi # to raise it later, see README.md
  storageClass: "" # the cluster's default

# For the Prometheus Operator. Alert rules are in deploy/prometheus.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  tokenKey: token # key in `secret`; prefer a token with only the `metrics` permission
  tlsSecret: "" # with mTLS, a Secret with the scraper's tls.crt and tls.key; defaults to tls.secret

# Overrides fields of the pods' security context, in which runAsUser, runAsGroup and fsGroup are 65532.
# Change fsGroup together with runAsUser, so that the new user can open existing files.
podSecurityContext: {}
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Pods prefer different hosts and zones. topologySpreadConstraints replaces the rule for hosts,
# and affinity.podAntiAffinity the rule for zones.
topologySpreadConstraints: []
affinity: {}
priorityClassName: ""
