# Values that take every branch of the templates that the defaults leave out.
replicas: 5
image:
  repository: registry.example:5000/aethel/node
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
  pullSecrets: [registry]
secretName: lattice-secrets
api: { reads: open, metrics: token, tokensFile: true, names: [lattice.example], tlsSecretName: lattice-tls }
settings:
  AETHEL_MEMBER_ABSENCE_MS: 864000000
  AETHEL_P2P_ENABLED: true
  AETHEL_LOG_LEVEL: debug
storage: { size: 1Ti, className: fast }
spread: { machines: DoNotSchedule, zones: DoNotSchedule }
networkPolicy:
  clients:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
  egress:
    - ports: [{ port: 4318 }]
serviceMonitor: { enabled: true, labels: { release: prometheus } }
podAnnotations: { example.com/owner: payments }
nodeSelector: { kubernetes.io/os: linux }
tolerations: [{ key: dedicated, operator: Exists }]
priorityClassName: system-cluster-critical
clusterDomain: cluster.example
