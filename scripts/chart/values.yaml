# 3 to 9 nodes. 0 pauses the cluster and keeps its members.
replicas: 3

image:
  repository: holdfast
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # [{name: ...}]

# A Secret with the keys "secret" (between nodes) and "password" (of the administrator, the user default). Without one, the
# chart generates and keeps it. Tools that only render the chart, such as Argo CD, need one, and both logins below.
existingSecret: ""

# The ACL users of the sidecar and of Prometheus. Without existingSecret, the chart generates and keeps the Secrets
# NAME-application and NAME-monitoring. To bring your own, name a Secret with the keys "username" (the login's name) and
# "password", and give the SHA-256 of that password in hex.
logins:
  application: {secret: "", sha256: ""}
  monitoring: {secret: "", sha256: ""}

# Flags of a node, without the dashes: {maxmemory: 200mb, log-level: debug}.
settings: {}

# Kubernetes refuses to change these after the installation.
storage:
  size: 8Gi
  className: "" # default: the cluster's default class

# A node derives maxmemory from the memory limit. A CPU limit causes elections.
resources:
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}

# A deleted pod keeps running while the majority needs it, for this long less the 60 s that its node gets to stop.
terminationGracePeriodSeconds: 240

# true leaves the uid and fsGroup to OpenShift, whose default policy refuses fixed ones, and false sets them to 65532.
# auto means true if the cluster has the API security.openshift.io/v1, which "helm template" cannot find out.
openShift: auto

# With "required", two nodes never share a host. Zones are spread where possible.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
serviceAccountAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

networkPolicy:
  enabled: true
  clients: [{podSelector: {}}] # peers that may reach 6379 and 8080; default: this namespace
  scrapers: [{namespaceSelector: {}}] # peers that may reach 8080 if serviceMonitor is enabled

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. The nodes then refuse plaintext clients.
  # The certificate must name NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc. NAME is the release's name, followed
  # by -holdfast unless it contains that word: the release db has the NAME db-holdfast.
  secret: ""
  # Accept plaintext clients too. To add TLS to a running release, set this together with secret, switch the agents
  # and other clients to TLS, then unset it.
  allowPlaintext: false

# These two need the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  secret: "" # the "username" and "password" of an ACL user that you have made; default: the login monitoring
alerts:
  # The rules cover every cluster that a Prometheus scrapes, so enable them in one release. Only HoldfastAbsent (all pods
  # are gone) watches just that release, or without serviceMonitor whether any cluster is left.
  enabled: false
  labels: {}

backup:
  to: "" # s3://BUCKET/PREFIX, or a directory from extraVolumeMounts that all nodes share
  every: 1h
  keep: 48
  logEvery: "" # how often the log is archived; default: 10s, and 0s disables the archive
  keySecret: "" # a Secret whose key "key" is a file from "holdfast backups keygen", or none for unencrypted backups
  s3:
    endpoint: ""
    region: ""
    addressing: "" # path or virtual; default: by the endpoint
    sse: "" # AES256 or aws:kms, for a bucket that demands server-side encryption
    sseKmsKeyId: "" # with aws:kms; default: the key that the provider manages
    credentialsSecret: "" # with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    iam: false # use the pod's web identity or the metadata service instead

# Applies only when a new cluster bootstraps. It uses backup.keySecret and backup.s3.
restore:
  from: "" # like backup.to for the latest backup and its archive, or one backup there
  until: "" # a time in RFC 3339, or an index; default: the end of the archive
  sessions: true
