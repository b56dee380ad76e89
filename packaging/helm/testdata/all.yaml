# Every value that adds something to the manifests.
replicaCount: 5
image: {tag: "1", pullPolicy: Always, pullSecrets: [registry]}
config: |
  max_inflight_messages = 50
  allow_anonymous = off
configSecrets: [more]
users: {alice: "se#cret", bob: geheim}
tls: {secretName: certificate}
cluster:
  secretName: shared
  etcdEndpoints: ["https://etcd-0.etcd:2379", "https://etcd-1.etcd:2379"]
  replicas: 3
service:
  type: LoadBalancer
  annotations: {example.org/zone: a}
  loadBalancerClass: example.org/class
persistence: {size: 2.5Gi, storageClass: fast, whenScaled: Delete, whenDeleted: Delete}
podDisruptionBudget: {maxUnavailable: 20%}
spread: DoNotSchedule
networkPolicy:
  clients: [{ipBlock: {cidr: 10.0.0.0/8}}]
  monitoring: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
serviceMonitor: {enabled: true, interval: 15s, apiKeySecret: metrics, labels: {release: prometheus}}
podAnnotations: {example.org/a: b}
podLabels: {example.org/c: d}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: mqtt, operator: Exists}]
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}}}
volumes: [{name: scripts, configMap: {name: scripts}}]
volumeMounts: [{name: scripts, mountPath: /etc/lunemq/lua}]
