# The chart's page in the manual is docs/operate/kubernetes.md.

# The number of nodes. Change it with `helm upgrade`, whose hook moves the data off the pods that
# go. Not with `kubectl scale`: for the cluster, the pods that it deletes are dead members.
replicas: 3

# The copies of each key (--n), and so the least number of replicas. That many pods found the
# cluster. It cannot be changed after the installation.
copies: 3

# What a parent chart sets for all its parts. Keys that are meant for other charts are allowed here.
global:
  imageRegistry: ""          # in place of image.registry
  imagePullSecrets: []       # besides image.pullSecrets
  storageClass: ""           # unless persistence.storageClass is set; defaultStorageClass works too

image:
  registry: ""               # or put it into the repository
  repository: dynaring
  tag: ""                    # default: the chart's appVersion
  digest: ""                 # sha256:…, in place of the tag
  pullPolicy: IfNotPresent
  pullSecrets: []            # names of Secrets

# The release that you upgrade from (--compatible-with), in quotes, such as "0.15". While it is set,
# you can go back to that release. Set it to "" to finish the upgrade.
compatibleWith: ""

# An upgrade is refused if it would scale down, change the release, finish a held upgrade, replace a secret, or
# turn off TLS, a login or backups. The refusal lists the changes, and gives the code that confirms them, once.
confirm: ""

# The name of the StatefulSet and of the clients' Service. Default: the release's name, with
# "-dynaring" unless it contains that.
fullnameOverride: ""
clusterDomain: cluster.local

# One site of a cluster that is active in several data centres: a release in each Kubernetes cluster,
# all with the same `copies`, and the same content in auth.existingSecret.
site:
  name: ""                   # --site; it cannot be changed later
  join: []                   # the other sites' headless Services, as HOST:7379
  # Only the pods of one StatefulSet can found the cluster. In the first site this is "self", and in all
  # others the name of the first site's StatefulSet, for good. No two sites' StatefulSets may share a name.
  founder: ""
  # The domain below which all sites resolve this site's pods, as POD.DOMAIN.
  podDomain: ""              # default: NAME-headless.NAMESPACE.svc.CLUSTERDOMAIN

# The caches of a node (--cache). Unless `resources` names the memory, a pod requests, and is
# limited to, three times this plus 256 MiB. A limit far below 1.25 times this plus 208 MiB is refused.
# A node refuses a request that its pod has no memory for (--request-memory): by default, a value of 51 MiB.
cacheMiB: 256
resources:
  requests:
    cpu: 250m                # or the CPU limit, if you set a lower one

# Each pod's volume. Kubernetes lets an upgrade change these only after
# `kubectl delete statefulset NAME --cascade=orphan`, and then only for new claims: see the manual.
persistence:
  enabled: true              # false: a pod's data go with the pod, and the next one copies them from the others
  size: 10Gi
  storageClass: ""           # default: the cluster's; "-": none
  labels: {}
  annotations: {}

# By default the claims outlast `helm uninstall`, and the pods that are scaled away.
persistentVolumeClaimRetentionPolicy:
  enabled: false
  whenDeleted: Retain        # Delete: `helm uninstall` deletes all data
  whenScaled: Retain         # Delete is refused

# More flags of `dynaring serve`, without their dashes; a list repeats a flag. Secrets (see `auth`
# and `extraEnv`) and the flags that the chart sets itself are refused. For example:
#   durability: interval
#   max-data: 8gb  # a changed value counts, unless CONFIG SET has replaced the previous one
#   maxmemory-policy: allkeys-lru
#   strict-prefixes: "stock: lock:"  # one string; a changed value counts as that of max-data does
#   redis-config: ["notify-keyspace-events Ex"]
config: {}

auth:
  # With false, clients need no password. That is refused for a Service that other networks reach.
  enabled: true
  # The password of the generated Secret. Default: a random one. The manual says how to change it.
  password: ""
  # A Secret with the keys `password` and `cluster-secret`, and `cluster-secret-also` during a
  # rotation. Restart the pods after changing it. If it has only a password, or does not exist at
  # the installation, the cluster secret is generated. Running pods keep the one that they have.
  #
  # Without it, `helm install` generates a Secret, which upgrades and `helm uninstall` keep.
  # Argo CD and `helm template` cannot read that back, so they need an existing Secret. (The
  # generated one is immutable: Kubernetes refuses the new values that they would render.)
  existingSecret: ""
  existingSecretPasswordKey: ""  # its key for the password, if that is not `password`
  # Who runs the hook and `kubectl exec POD -- dynaring …`. Change it if you restrict the default
  # user; the hook needs +dcluster.
  operator:
    user: default
    passwordKey: password    # in that Secret

# The Service for clients. Any node answers for any key.
service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

# Admits only this release's pods to the ports between nodes, unless there are several sites.
networkPolicy:
  enabled: false
  allowExternal: true        # false: clients need the label NAME-client: "true", in this namespace
  extraIngress: []

# Clients of Redis Cluster and of Sentinel also begin at that Service. They are then sent to the
# pods' own DNS names, so they must run inside Kubernetes.
clusterView:
  enabled: false             # port 9379, or 9380 with TLS
  replicaPorts: false        # lists replicas to read from, at 19379 and 20379, or 19380 and 20380
sentinel:
  enabled: false             # port 26379, or 26380 with TLS; replicas are listed at 18379 or 18380
  masterName: mymaster

# Each Secret has tls.crt, tls.key and ca.crt, as cert-manager makes it. Renewals need no restart.
# With NAME as under fullnameOverride, both certificates must be valid for
#   *.NAME-headless.NAMESPACE.svc.cluster.local, or *.DOMAIN with site.podDomain
# and that for clients also for
#   NAME.NAMESPACE.svc.cluster.local
tls:
  clients:
    existingSecret: ""       # turns TLS on, at port 6380
    keepPlainPorts: false
    # Whether clients need a certificate of ca.crt: "yes", "no" or "optional". With "yes", the
    # hook and Prometheus show the nodes' own certificate, which then needs the usage "client auth".
    authClients: "no"
  peers:
    # Turns mutual TLS on between nodes. The certificate needs the usages "server auth" and
    # "client auth", and should have an issuer of its own.
    existingSecret: ""
    # In a running cluster, upgrade once with this and the Secret, and then again without this.
    transition: false

http:
  # Puts the metrics (port 8379) behind the users too, and that port behind the clients' TLS if it is on.
  auth: false

# Scheduled backups are on if one of `s3.url` and `existingClaim` is set.
backup:
  schedule: 24h              # an interval, or a cron line in UTC such as "0 3 * * *"
  keep: 7
  existingClaim: ""          # a ReadWriteMany claim, because any node may make the next backup
  s3:
    url: ""                  # s3://BUCKET/PREFIX
    endpoint: ""             # default: Amazon's
    region: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the pod's IAM role is
    # used: see serviceAccount.
    existingSecret: ""

monitoring:
  labels: {}                 # by which your Prometheus selects ServiceMonitors and PrometheusRules
  serviceMonitor:
    enabled: false
    interval: 30s
    # The login under http.auth; the user needs +info.
    user: default
    passwordKey: password    # in the Secret of `auth`
  # A PrometheusRule: --set-file monitoring.alerts=packaging/monitoring/alerts.yml
  alerts: ""
  # A ConfigMap for Grafana's sidecar:
  # --set-file monitoring.dashboard=packaging/monitoring/dashboard.json
  dashboard: ""

# Whether pods should (ScheduleAnyway) or must (DoNotSchedule) be spread evenly.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway

# Where a node reads its zone when it joins, so that the copies of a key go to different zones.
# Kubernetes 1.35 and later put this label on each pod. Before that, name a label or an annotation
# that your admission policy sets, or use `dynaring cluster set POD --zone ZONE --yes`.
zoneFieldPath: metadata.labels['topology.kubernetes.io/zone']

# Lets evictions take one pod at a time.
podDisruptionBudget:
  enabled: true

# How long a restarted pod must be ready before a rolling restart takes the next one: time for clients
# to find it. Kubernetes 1.33 ignores this. The data do not depend on it, because a pod is ready only
# when it has caught up.
minReadySeconds: 15

# Lets `helm upgrade` begin while a member is down, although clients may then get NOQUORUM during each
# restart. Give it with --set, for one upgrade.
skipPreflight: false

serviceAccount:
  create: true
  name: ""                   # default: NAME, or `default` if none is created
  annotations: {}            # such as eks.amazonaws.com/role-arn

# Each takes initialDelaySeconds, periodSeconds, timeoutSeconds, successThreshold and
# failureThreshold. The first two also take `enabled: false`.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

commonLabels: {}             # of all objects but the claims
podLabels: {}
podAnnotations: {}
priorityClassName: ""
affinity: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []

# The remaining values apply to the hooks' pods too.
nodeSelector: {}
tolerations: []

# These meet the Pod Security Standard "restricted". On OpenShift, set the three IDs to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# The hooks' pods alone.
hook:
  podLabels: {}
  podAnnotations: {}         # such as one that keeps a service mesh's sidecar out
  resources: {}              # default: 64Mi, and a CPU limit of 100m if the nodes have one
