# As a subchart, it also takes `enabled`, for the `condition` of your dependency.

image:
  repository: ""
  # Default: the version of the chart.
  tag: ""
  # Always, IfNotPresent or Never. Default: Kubernetes chooses.
  pullPolicy: ""
  pullSecrets: []

clusterDomain: cluster.local
# Further names under which clients reach Sluice, such as that of an ingress.
hostNames: []

# A Secret of your own with tls.crt, tls.key and ca.crt. Default: the chart creates an authority.
tlsSecret: ""
# A Secret of your own with cluster.secret, backup.key, accounts.toml and a file ACCOUNT.token for
# each account that the chart uses. Default: the chart creates it.
credentialsSecret: ""
# The accounts of your applications. The chart adds admin, backup, front, monitor, and
# connector-NAME for each connector. An account has roles, and can have groups, people and teams:
#   helpdesk: {roles: [support], teams: [customer-care]}
accounts:
  shop:
    roles: [buy, issue]
# With true, shop also gets the roles returns and stock, and backup and front lose operate. front keeps it if
# one of the accounts above has it. All nodes must have version 0.1.2 or later.
# By default, a new `helm install` gives shop these roles, and an upgrade keeps what it has. backup and front lose
# operate only with true, and admin must then use the service of the nodes.
newRoles: null

# Argo CD and `helm template` cannot read the cluster. With them, a job creates the missing secrets and
# keeps the others. It has a Role for this. `helm install` and `helm upgrade` need no job.
secretsJob:
  # With false, each such rendering has NEW SECRETS.
  enabled: true
  # Default: it requests 10m and 64Mi, and is limited to 128Mi.
  resources: {}

# For all pods. Set the three ids to null where the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# nodes, rollout, secretsJob, front, door, backup and each connector also take podLabels, podAnnotations and podSpec,
# which has further fields of the pod, such as nodeSelector, tolerations or priorityClassName.
nodes:
  replicas: 3
  # Sections of the configuration file, such as {stream: {retention: 48h}}.
  settings: {}
  storage:
    size: 32Gi
    className: ""
  resources:
    requests: {cpu: "1", memory: 2Gi}
    # `sluice status --drop` says whether a drop fits into this limit.
    limits: {memory: 2Gi}
  # The pods are spread evenly over these labels. A machine that lacks one of them gets no pod.
  spreadOver: [topology.kubernetes.io/zone, kubernetes.io/hostname]
  # The pause before each restart. DNS may return the old address of a pod for 30 s.
  minReadySeconds: 30
  service: {type: ClusterIP, annotations: {}}

# The pod that restarts the nodes after a change. It has a Role that lets it delete their pods.
rollout:
  # With false, Kubernetes restarts the nodes, even if the majority needs them. Use that only for an
  # image without `sluice node rollout`, or if you may create no Role.
  enabled: true
  # Default: it requests 10m and 64Mi, and is limited to 128Mi.
  resources: {}

front:
  enabled: false
  settings: {}
  resources:
    requests: {cpu: "1", memory: 512Mi}
    limits: {memory: 512Mi}
  service: {type: ClusterIP, annotations: {}}
  # The spec of the HorizontalPodAutoscaler.
  autoscaler:
    minReplicas: 2
    maxReplicas: 10
    metrics:
      - type: Resource
        resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}

# The waiting room in front of your shop. With it, the chart adds the account door.
#   args: [--upstream=http://shop:8000, --trusted-proxy=10.0.0.0/8]
#   rules: |
#     [[rule]]
#     query = "drop=air"
#     turn = "air"
#     [otherwise]
#     access = "open"
# Optional: env, volumes and volumeMounts for a logo or a certificate, resources (it requests 1 core and
# 256Mi), service (type, port, annotations), and autoscaler (2 to 20 pods, at 50 % of their request).
door:
  enabled: false
  args: []
  # The text of its file of rules. A change restarts no pod.
  rules: ""

# Each connector is a command of `sluice` that runs until it is stopped. It gets the addresses of the
# nodes, the authority and a token.
#   - name: orders
#     args: [postgres-sink]
#     envFrom: [{secretRef: {name: orders-database}}]  # has SLUICE_POSTGRES, with sslmode=verify-full
#   - name: shop
#     args: [mysql-sink]
#     envFrom: [{secretRef: {name: shop-database}}]    # has SLUICE_MYSQL, with ssl-mode=verify_identity
#   - name: events
#     args: [relay, "--kinds=confirmed,returned"]      # without this flag, it sends all events
#     replicas: 2                                      # the second one stands by
#     envFrom: [{secretRef: {name: events-broker}}]    # has SLUICE_KAFKA, SLUICE_RABBITMQ or SLUICE_NATS,
#                                                      # or SLUICE_WEBHOOK and SLUICE_WEBHOOK_SECRET
# Optional: env, volumes, volumeMounts, resources, replicas (1), and the groups of its account (["*"]).
connectors: []

backup:
  # An existing PersistentVolumeClaim. Without it, there are no backups.
  claim: ""
  # A pod takes a backup at each `every`, and stores the log in between.
  follow: true
  every: 15m
  # Without `follow`, a job takes the backups, and a restore lacks all since the last one.
  schedule: "*/15 * * * *"
  keep: 96
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# Stops all pods and backups, and keeps the volumes.
stopped: false

# With `stopped`, and `file` or `survivor`, a Job writes a new cluster to one volume.
restore:
  # The name of a file in backup.claim.
  file: ""
  # The claim of a surviving node.
  survivor: ""
  # The pod that gets the new cluster. Its claim must not exist.
  pod: 0
  # Further flags, such as --without-secrets.
  args: []
  # Gives backup the role operate in spite of newRoles, so that you can catch up in its pod. In your own
  # credentialsSecret, add the role yourself.
  catchUp: false

monitoring:
  # PodMonitors of the Prometheus operator, for nodes, front nodes, doors and connectors.
  podMonitor: false
  # A PrometheusRule. It covers all releases that one Prometheus reads, so enable it only once.
  rules: false
  # A ConfigMap for the sidecar of Grafana.
  dashboard: false
  # The labels by which your Prometheus selects them.
  labels: {}
