# See docs/slipway/kubernetes-hosting.md.

# The image that you built from apps/slipway/Dockerfile, with a tag or a digest. Slipway and the edge replicas both use it.
image: ""
# The names of pull secrets. Each must exist in the release's namespace and in the region's namespace.
imagePullSecrets: []

# The region in this cluster.
region:
  name: here
  # The namespace for applications and edge replicas. It must differ from the release's namespace.
  namespace: apps
  # Set to false if the namespace already exists. Uninstalling never deletes the namespace.
  createNamespace: true
  # Allows an upgrade to change the name or the namespace. Such a change takes the region's applications offline.
  allowChange: false
  # The number of seconds for a pod to get a node, its image and its volumes.
  rolloutTimeout: 600

# The service account that Slipway uses in this cluster. It is in the release's namespace.
serviceAccount:
  create: true
  # The default is the release's name.
  name: ""
  annotations: {}

server:
  # Set to false to install only the edge replicas and the permissions, for a Slipway that runs elsewhere.
  enabled: true
  # The settings of config.json, such as `database`, `store`, `registry` and `backupTo`. List other regions in `kubernetes`.
  # These values are stored in a ConfigMap, so refer to passwords by their files in /etc/slipway-secret.
  config: {}
  # The name of a Secret that you create. Its keys become the files in /etc/slipway-secret.
  secretName: ""
  env: []
  # The volume for the engine's log and the encryption key. These values cannot be changed after the installation.
  storage:
    size: 20Gi
    # The default is the cluster's default storage class.
    className: ""
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 2Gi }
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []

edge:
  enabled: true
  # "both" also keeps Slipway's own edge proxy serving the region. Use it while you move traffic to the replicas.
  mode: replicated
  replicas: 2
  # The addresses or ranges of your ingress controller. Required with `ingress` or `httpRoute`.
  trustProxies: []
  # How long a stopping replica keeps accepting requests. Your ingress controller must remove the replica within this time.
  shutdownDelaySeconds: 30
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []

# The chart creates one Ingress for `hosts` and one for `grpcHosts`, because an Ingress has one protocol to its backend.
ingress:
  className: ""
  hosts: []
  grpcHosts: []
  # The `tls` entries of both Ingresses. Their Secrets are in the region's namespace.
  tls: []
  annotations: {}
  # Additional annotations for the Ingress of `grpcHosts`.
  grpcAnnotations: {}

# The chart creates an HTTPRoute for HTTP and gRPC if `parentRefs` names a Gateway.
httpRoute:
  parentRefs: []
  hostnames: []
  annotations: {}
