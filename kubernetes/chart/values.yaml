# docs/how-to/kubernetes.md explains the chart. values.schema.json refuses unknown names and wrong values.

# At least 3. A node that reaches no member is not ready, so with two nodes a restart of one would take both away.
replicas: 3

image:
  # No registry has this image: build it and push it to yours.
  repository: aethel/node
  # Default: the chart's appVersion.
  tag: ''
  # sha256:…; replaces the tag.
  digest: ''
  pullPolicy: IfNotPresent
  # Names of Secrets for the registry.
  pullSecrets: []

# The Secret with the files cluster.key and api.token. You create it. Default: the name of the StatefulSet.
secretName: ''

api:
  # `token` or `open`. Writes always need a token.
  reads: token
  # With `open`, Prometheus needs no token.
  metrics: open
  # true: the Secret also has the file api.tokens, which `aethel token add` writes.
  tokensFile: false
  # Further host names under which clients read without a token, such as that of an Ingress.
  names: []
  # A Secret with tls.crt and tls.key, and with ca.crt for the ServiceMonitor. Clients must then use https://.
  tlsSecretName: ''

# Further settings of docs/reference/settings.md, for example AETHEL_LOG_LEVEL: debug. No secrets.
settings: {}

# Kubernetes does not let you change these two after the installation.
storage:
  size: 10Gi
  # Default: the cluster's default class.
  className: ''

# The node derives from the memory limit how much its records may take. There is no CPU limit, because a throttled node
# sends its heartbeats late.
resources:
  requests: { cpu: 100m, memory: 512Mi }
  limits: { memory: 512Mi }

# Seconds for which a pod still answers after Kubernetes began to take it out of the Service. The default is a guess;
# raise it if your load balancer needs longer. Each pod of a rolling update takes that much longer.
drainSeconds: 5

# What the scheduler does if it cannot spread the pods evenly: ScheduleAnyway or DoNotSchedule.
spread:
  machines: ScheduleAnyway
  zones: ScheduleAnyway

networkPolicy:
  enabled: true
  # Who may reach the API and the metrics, as the `from` of a NetworkPolicy. Default: the pods of this namespace.
  clients:
    - podSelector: {}
  # Where the nodes may connect beside DNS and each other, as `egress` rules: a collector of traces, for example.
  egress: []

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ''
clusterDomain: cluster.local
