# See docs/operating/kubernetes.md. values.schema.json rejects unknown and conflicting values.

# Cluster topology: single, multi-master, async-replica, sync-replica or raft.
mode: raft

# Raft mode: the number of Raft groups, and members per group (must be odd).
# groups: 1
# members: 3

# Other modes: the number of masters (up to 256; default 2 for multi-master, otherwise 1) and slaves per master (default 1 for
# async-replica and sync-replica, otherwise 0). Each broker is a pod; for its CPU requirements, see
# docs/operating/performance.md#sizing.
# masters: 1
# slaves: 1

# Changing the mode or reducing masters or groups can strand messages. To confirm such a change, set this to the new mode and
# number of masters or groups, such as raft-1.
confirmShape: ""

# brokerClusterName of all brokers.
clusterName: DefaultCluster

# A second site is another release with the same clusterName, number of masters or groups, and access Secret.
standby:
  # At the standby site: the primary's NameServers, as host:port separated by semicolons. Keep it after a switch.
  of: ""
  # At both sites: the networks or host names from which the other site's brokers connect.
  peers: []

image:
  repository: apogee
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Prefix for resource names. Defaults to the release name, with -apogee appended unless it already contains "apogee". For an
# aliased dependency, it defaults to RELEASE-ALIAS.
fullnameOverride: ""

# Labels for all resources and pods, except the volume claims.
commonLabels: {}

# No pod mounts an API token. The pre-upgrade hook uses the default account if create is true, because it runs first.
serviceAccount:
  create: false
  # With create, defaults to the prefix for resource names.
  name: ""
  annotations: {}

# Hook, test and backup pods. They use the NameServers' nodeSelector, tolerations and priority.
jobs:
  # Disable service mesh sidecars here if they would keep a Job from completing.
  podAnnotations: {}
  podLabels: {}
  # Defaults to 100m of CPU and 256Mi of memory.
  resources: {}

# A CronJob that backs up every broker name.
backup:
  enabled: false
  # The PersistentVolumeClaim for the backups; use a separate one for each release. Required unless remote.path is set.
  existingClaim: ""
  schedule: "*/15 * * * *"
  # --keep (such as 7d) and --rate of `apogee backup`. Empty selects the command's default.
  keep: ""
  rate: ""
  # A run is stopped after this long, and the next one resumes it.
  timeoutSeconds: 3600
  # monitoring.prometheusRule alerts when the last backup is older than this. Must exceed the schedule's interval.
  maxAgeSeconds: 3600
  # An existing service account that only the backup and check pods use, such as one with a role for the bucket.
  serviceAccountName: ""
  # Uploads each backup with rclone, for example to an S3 bucket.
  remote:
    # A crypt remote and a path, such as vault:mq. Use a separate path for each release.
    path: ""
    # A Secret with the key rclone.conf, which defines that remote. Required with path.
    existingSecret: ""
    image: docker.io/rclone/rclone:1.73.3
    # Variables for rclone, such as RCLONE_BWLIMIT.
    env: []
    # Defaults to 100m of CPU and 256Mi of memory, limited to 512Mi.
    resources: {}
    # The volume source for the local copy if there is no existingClaim, such as {ephemeral: …}. Defaults to an emptyDir.
    temporaryVolume: {}
    # When to read and check the whole bucket, such as "0 3 * * 0". The next upload repairs what it finds. Empty means never.
    checkSchedule: ""
    # A check is stopped after this long.
    checkTimeoutSeconds: 86400

clusterDomain: cluster.local

# How long DNS may cache a pod's previous address. A pod with peers stays unready for this long, so that all servers and
# clients can resolve it before an upgrade stops the next pod.
dnsCacheSeconds: 30

# How long clients cache routes (30 s in Java). If another broker can take over, a stopping broker hands over its traffic,
# then keeps serving clients with stale routes for this long.
clientRouteSeconds: 30

# Readiness probe interval.
readinessPeriodSeconds: 2

# Time allowed for in-flight requests at shutdown. The termination grace period is derived from it.
shutdownTimeoutSeconds: 30

# How long a stopping broker that has replicas waits for `apogee cluster can-stop`. It then stops anyway. 0 skips the check.
stopCheckSeconds: 0

# How long a hook waits for the cluster. This plus clientRouteSeconds must be less than Helm's --timeout (default 5m).
hookTimeoutSeconds: 240

accessControl:
  enabled: true
  # A Secret with the keys admin-password, cluster-secret and, for the ServiceMonitor, metrics-password. Generated if empty.
  # Set it for `helm template` and Argo CD, which generate new passwords on every run that the API server then rejects.
  existingSecret: ""

tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt, as created by cert-manager.
  existingSecret: ""
  # If that Secret has no ca.crt: either a Secret or a ConfigMap that does.
  caSecret: ""
  caConfigMap: ""
  # With existingSecret: enforcing rejects plaintext; permissive accepts both TLS and plaintext.
  mode: enforcing
  # Require client certificates signed by the CA in ca.crt.
  mutual: false

broker:
  # Additional broker.conf settings, such as fileReservedTime: 168.
  config: {}
  storage:
    # A new store chooses file sizes that fit its volume, unless config sets them.
    size: 20Gi
    # Leave empty for the default StorageClass.
    className: ""
  resources:
    requests: { cpu: 500m, memory: 1Gi }
    limits: { memory: 1Gi }
  # Whether the pods of a StatefulSet run on different nodes: preferred, required or none.
  antiAffinity: preferred
  antiAffinityTopologyKey: kubernetes.io/hostname
  # With several Raft groups, the first pod of each is its preferred leader, and prefers the node with the fewest such pods.
  spreadLeaders: true
  disruptionBudget: true
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  env: []
  affinity: {}
  # labelSelector defaults to the pods of the same StatefulSet.
  topologySpreadConstraints: []
  extraVolumes: []
  extraVolumeMounts: []

# Raft mode: make the third member of each group a witness, which votes but stores no messages. Choose this at installation.
# It shares the brokers' config, env, extra volumes and disruption budget.
witness:
  enabled: false
  # A witness stores under 1 MB, but many storage drivers have a minimum size.
  storage:
    size: 1Gi
    className: ""
  # The limit includes the preStop hook, which is a second process.
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 256Mi }
  # The longest time that a stopping witness waits for restarting data members.
  stopWaitSeconds: 600
  # A group has no leader if its witness fails together with a data member.
  antiAffinity: required
  antiAffinityTopologyKey: kubernetes.io/hostname
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  affinity: {}
  topologySpreadConstraints: []

nameserver:
  replicas: 2
  # Additional namesrv.conf settings.
  config: {}
  # The volume holds the users, the KV configuration and the audit log.
  storage:
    size: 1Gi
    className: ""
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 256Mi }
  antiAffinity: preferred
  antiAffinityTopologyKey: kubernetes.io/hostname
  disruptionBudget: true
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  env: []
  affinity: {}
  # labelSelector defaults to the pods of the same StatefulSet.
  topologySpreadConstraints: []
  extraVolumes: []
  extraVolumeMounts: []

# Raft mode: advertise each group's Service (port 10915) as the master, so clients need no route refresh after a failover.
stableAddress:
  # Defaults to true, except for single-member groups and with TLS (add the Service names to the certificate first). Setting
  # address or external also enables it.
  enabled: null
  # The host:port of your own load balancer, used instead of the Service. {group} expands to the broker name, such as
  # broker-a.
  address: ""
  # Also create a Service per group for external clients, at external.host. {pod} expands to the group's StatefulSet name.
  external: false

# One Service for remoting and gRPC clients outside the cluster, in front of a Deployment of proxies.
proxy:
  enabled: false
  # The host or host:port at which clients reach the Service. Routes advertise it for every broker. Required, except with
  # ClusterIP, where it defaults to the Service's name. The port defaults to service.nodePort with NodePort, otherwise to
  # service.port.
  address: ""
  service:
    # LoadBalancer, NodePort, or ClusterIP behind your own TCP gateway.
    type: LoadBalancer
    port: 8080
    # Required with NodePort. With LoadBalancer, 0 lets Kubernetes choose.
    nodePort: 0
    # Local preserves the addresses of clients, but only nodes that run a proxy accept connections.
    externalTrafficPolicy: Cluster
    # Requires LoadBalancer, because Kubernetes cannot restrict node ports.
    loadBalancerSourceRanges: []
    annotations: {}
  replicas: 2
  # Additional proxy settings, such as proxyProtocolAllowedPeers. The proxies do not read broker.config.
  config: {}
  resources:
    requests: { cpu: 250m, memory: 512Mi }
    limits: { memory: 512Mi }
  antiAffinity: preferred
  antiAffinityTopologyKey: kubernetes.io/hostname
  disruptionBudget: true
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  env: []
  affinity: {}
  topologySpreadConstraints: []
  extraVolumes: []
  extraVolumeMounts: []

# The Service for the gRPC SDKs, which selects the brokers. NodePort or LoadBalancer exposes it outside the cluster.
grpc:
  service:
    type: ClusterIP
    # With NodePort; 0 lets Kubernetes choose.
    nodePort: 0
    # Requires LoadBalancer, because Kubernetes cannot restrict node ports.
    loadBalancerSourceRanges: []
    annotations: {}

# The web console. Its Service targets only the first NameServer, because sessions are local to a pod.
console:
  enabled: true
  readOnly: false
  # Host names on which the console is served to anyone who can reach a pod. Without them, only `kubectl port-forward` works
  # if access control is disabled, mutual TLS is enabled, or an Ingress uses plain HTTP while TLS is enforced.
  hosts: []

# Direct access for external remoting clients and admin tools: one Service per broker pod, and one for the NameServers.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # The broker host advertised to clients; {pod} expands to the pod name. NodePort defaults to the node's address.
  # LoadBalancer requires a name such as "{pod}.mq.example.com".
  host: ""
  # With NodePort, each broker uses this port plus its pod ordinal. Each additional Raft group starts 10 ports higher.
  # Kubernetes may already have assigned these defaults to another Service. For a new release, prefer ports from 30000 to
  # 30085, which it assigns last.
  firstNodePort: 30911
  nameserverNodePort: 30876
  # Requires LoadBalancer, because Kubernetes cannot restrict node ports.
  loadBalancerSourceRanges: []
  # Annotations for these Services. In values, {pod} expands to the pod name or the NameServer Service name.
  annotations: {}

# Requires the Prometheus Operator and, for the dashboard, Grafana's dashboard sidecar.
monitoring:
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"

# Both contexts apply to all pods. On platforms that assign IDs, such as OpenShift, set the three IDs to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 3000
  runAsGroup: 3000
  fsGroup: 3000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
