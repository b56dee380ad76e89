# Values of the chart lunemq. lunemq-kubernetes(7) explains how the pods form a cluster.

# Number of pods. With the embedded etcd, a cluster that has three or more does not get smaller than three.
replicaCount: 3

image:
  repository: lunemq/lunemq
  # The version of the chart if empty.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets for a private registry.
  pullSecrets: []

# Lines of lunemq.conf(5), such as max_inflight_messages = 50. A change restarts the pods one after the other.
config: ""

# Names of Secrets with further configuration. Each key that ends with .conf is a file with such lines. After a change
# run kubectl rollout restart.
configSecrets: []

# Users with their passwords. The names have lower case letters. Without any, and without configSecrets,
# no client can connect.
users: {}

# ACL file: which users may publish and subscribe to which topics. A change takes effect without a restart.
acl: |
  topic #

tls:
  # Name of a Secret of the type kubernetes.io/tls. MQTT is then also at port 8883, and WebSocket at 8084.
  # A new certificate takes effect without a restart.
  secretName: ""

cluster:
  # Text that all pods share, of at least 16 characters. If it is empty, the chart chooses one when it is installed.
  # To change it later, see cluster.accepted_secret in lunemq.conf(5).
  secret: ""
  # Name of an existing Secret that has this text under the key secret. Needed if the manifests are rendered
  # without access to Kubernetes, as by Argo CD.
  secretName: ""
  # URLs of an etcd that exists already. Without any, the first three pods run an embedded one.
  etcdEndpoints: []
  # Pods that keep the data of each pod: cluster.replicas of lunemq.conf(5). null = the broker's default.
  replicas: null

# The Service for clients.
service:
  type: ClusterIP
  annotations: {}
  # Only for the type LoadBalancer.
  loadBalancerClass: null

persistence:
  # Size of the disk of each pod. The broker keeps at least 1 GB of it free. lunemq-kubernetes(7) says how to change it.
  size: 10Gi
  # The default class if empty.
  storageClass: ""
  # What becomes of the disks of pods that were removed by scaling, and by helm uninstall: Retain or Delete. Delete also
  # deletes the messages that a pod could not move to the others in time.
  whenScaled: Retain
  whenDeleted: Retain

# The memory limit also bounds the size of a message: 1.4 MB for each Gi, see docs/concepts/memory.md.
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 1Gi

# Pods that may be stopped at a time when nodes are drained.
podDisruptionBudget:
  maxUnavailable: 1

# Whether two pods may run on one node if there is no other one: ScheduleAnyway or DoNotSchedule.
spread: ScheduleAnyway

# Seconds for a pod to stop. In this time a pod that is removed by scaling moves its sessions to the others.
terminationGracePeriodSeconds: 300

networkPolicy:
  enabled: true
  # Sources of clients, and of requests for metrics and administration at port 8888, as in a NetworkPolicy:
  # podSelector, namespaceSelector, ipBlock. Empty = all.
  clients: []
  monitoring: []

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 30s
  # A Secret whose entry "key" is an API key with the scope metrics. A broker with tenants needs it.
  apiKeySecret: ""
  # Labels by which Prometheus finds it.
  labels: {}

# User and group of the broker, which must be able to write the disk. OpenShift chooses them: {runAsNonRoot: true}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10000
  runAsGroup: 10000
  fsGroup: 10000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Further fields of the pods, as in Kubernetes.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Such as scripts from a ConfigMap, mounted at /etc/lunemq/lua. They are loaded without any setting.
volumes: []
volumeMounts: []
