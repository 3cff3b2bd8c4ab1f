# See docs/operations/kubernetes.md.

# The image that you built from tools/package/Dockerfile, with a tag or a digest.
image: ""
imagePullSecrets: []

# The Secret and the key that hold the admin token.
adminToken: { name: holdfast, key: admin-token }

# Server settings from docs/reference/configuration.md, such as `retention.journal: 7d`. Use `envSecrets` for secret settings.
settings: {}
# The names of Secrets whose keys become environment variables, such as HOLDFAST_IDS_SECRET or AWS_SECRET_ACCESS_KEY.
envSecrets: []
# The names of Secrets to mount. Each key becomes the file /etc/holdfast/SECRET/KEY.
fileSecrets: []

cluster:
  # Runs several servers on a shared log. This value cannot be changed by an upgrade.
  enabled: false
  replicas: 3
  # The Secret and the key that hold the URL of the shared log.
  logUrl: { name: holdfast, key: log-url }
  # The port on which the servers communicate with each other.
  port: 9071
  # How long a terminating server keeps accepting requests, so that load balancers can remove it first.
  preStopSeconds: 5

backup:
  # s3://bucket/prefix. If empty, scheduled backups are disabled. Put the credentials in one of the `envSecrets`.
  to: ""
  interval: 1d
  keep: 7
  # The endpoint and region of the store. `cluster.checkpoints` in `settings` also uses them.
  endpoint: ""
  region: ""

# With OnDelete, an upgrade replaces a pod only when you delete it.
updateStrategy: RollingUpdate

# The volume of each server. These values cannot be changed by an upgrade.
storage:
  size: 40Gi
  # Use a local disk or a block device. The default is the cluster's default storage class.
  className: ""

resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 2Gi }
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
