# docs/kubernetes.md explains how to install, secure, scale and upgrade a release.

image:
  # Required. A published chart names its release's image here. Otherwise, name the default image of `docker build .`;
  # the bare variant lacks the shell that the pods need.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

brokers:
  # Pod N is broker N. Drain a broker before you remove it.
  replicas: 3
  storage:
    size: 100Gi
    # Empty selects the default StorageClass.
    className: ""
  # A memory limit includes the page cache, and lowers the defaults of the "Memory limits" in docs/settings.md.
  resources:
    requests:
      cpu: 500m
      memory: 2Gi
  nodeSelector: {}
  tolerations: []
  affinity: {}

controllers:
  # Neither of these two values can change after the installation.
  replicas: 3
  # false: the first brokers are also the controllers. true: the controllers have their own pods, with ids from 9000.
  dedicated: false
  # Allows several brokers with one controller. If its volume is lost, it forms a new, empty cluster that the brokers cannot join.
  allowSingle: false
  # The remaining values apply only to dedicated controllers.
  storage:
    size: 10Gi
    className: ""
  resources:
    requests:
      cpu: 100m
      memory: 512Mi
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Settings of all nodes, such as `log.retention.hours: 72`. With --set, escape the dots: 'config.num\.partitions=6'.
# Replication factors default to 3, or to the number of brokers if that is lower. min.insync.replicas defaults to 2 with
# three brokers or more; only a new cluster reads it here, and later `jackdaw config set` changes it.
# These values are visible in the pods' arguments. Pass a secret setting in extraEnv, as a KAFKA_* variable with a secretKeyRef.
config: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt. It enables TLS on all Kafka listeners.
  secretName: ""

auth:
  # A Secret whose keys are user names and whose values are passwords. It enables SASL and ACLs on all Kafka listeners.
  # The key `node` is required: the nodes authenticate to each other with it.
  secretName: ""
  # Allows a release without secretName, which gives full access to every pod that reaches a broker.
  allowUnauthenticated: false
  # Users to which ACLs do not apply.
  superUsers: [admin]

# One Service for each broker, for clients outside Kubernetes. In `host` and `annotations`, {id} is the broker's id.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The advertised host, such as kafka-{id}.example.com. With NodePort, it defaults to the IP address of the pod's node.
  host: ""
  # The port of each load balancer.
  port: 9092
  # With NodePort, broker N has this port plus N.
  firstNodePort: 30092
  annotations: {}
  loadBalancerSourceRanges: []
  # One more Service, which reaches any broker, so that clients need only one address.
  bootstrap:
    enabled: false
    nodePort: 30091
    # If empty, it has external.annotations, with "bootstrap" for {id}.
    annotations: {}
  # A Secret with tls.crt and tls.key for the external hosts, such as from a public CA. Defaults to tls.secretName.
  tlsSecretName: ""
  # Allows external access without `auth`, which gives full access to every client that reaches the port.
  allowUnauthenticated: false
  # Allows external access with `auth` but without `tls`, which sends passwords in clear text.
  allowClearTextPasswords: false

# Serves the Schema Registry on port 8081 of each broker, with the TLS settings and the users of port 9092.
schemaRegistry:
  enabled: false

# Restores the cluster from remote.log.storage.url in `config`, if its volumes are empty. That fences the cluster that wrote the
# bucket. Disable it after `jackdaw cluster confirm-restore`.
restore:
  enabled: false
  # More arguments of `jackdaw cluster restore`, such as --checkpoint=0-4711.
  args: []

# Restricts incoming connections, if the network plugin enforces policies. Only the nodes and the chart's Jobs reach the
# replication and controller ports; the external listener stays open.
networkPolicy:
  # null closes only those two ports, unless another policy already covers the nodes. true also restricts the other ports
  # to the lists below, each of which has NetworkPolicy peers; [] allows none. false creates no policy.
  enabled: null
  # Port 9092 and the Schema Registry: by default, all pods of this namespace.
  clients:
    - podSelector: {}
  # By default, all pods of all namespaces.
  metrics:
    - namespaceSelector: {}
  # Such as an Ingress controller. `kubectl port-forward` needs no entry.
  console: []

console:
  enabled: false
  # A Secret with the key `token`. Required without `auth`; with `auth`, users sign in with their Kafka passwords.
  tokenSecretName: ""
  readOnly: false
  # The host names under which browsers reach the console, such as that of an Ingress.
  allowHosts: []
  resources:
    requests:
      cpu: 50m
      memory: 128Mi

monitoring:
  # A PodMonitor for the Prometheus Operator.
  podMonitor: false
  # A PrometheusRule. The rules cover all clusters, so enable them in only one release for each Prometheus.
  alerts: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  # The labels by which Prometheus selects the PodMonitor and the PrometheusRule.
  labels: {}

# A Job that runs `jackdaw apply` after each installation and upgrade. Helm waits for it.
apply:
  # KafkaTopic and KafkaUser documents as text, for example from --set-file apply.documents=topics.yaml.
  documents: ""
  # A Secret whose values are further files, such as the Secret documents with the users' passwords.
  secretName: ""
  # Further arguments, such as --allow-record-deletion or --update-passwords.
  args: []
  # How long it waits for enough brokers. Helm's --timeout, 5 minutes by default, must be longer.
  waitSeconds: 240

# A Job that runs before each upgrade and rollback, and rejects those that would remove replicas. It also rejects an upgrade
# that could cause an outage.
upgradeCheck:
  enabled: true
  # How long an upgrade waits for nodes that are down or outside an ISR. 0 skips this, for an upgrade that fixes them.
  waitSeconds: 60

# From Kubernetes 1.30, a ValidatingAdmissionPolicy that warns of every scale-down, also by kubectl, and gives the drain command.
# It belongs to no namespace, so disable it if you may create objects only in yours.
scaleDownWarning: true

# DoNotSchedule enforces an even spread. With it, nodes that lack the zone label get no pods.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway

# The pause between two pods of a rolling update. It lets DNS caches expire, because a recreated pod has a new address.
minReadySeconds: 30
# How long a pod delays its shutdown while another node is down or outside an ISR. It adds to the grace period.
stopWaitSeconds: 120
# A broker transfers its leaderships and syncs its logs before it exits.
terminationGracePeriodSeconds: 300
clusterDomain: cluster.local

# These apply to the pods of brokers and controllers.
serviceAccountName: ""
priorityClassName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# These apply to all pods. On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
