# The values of Holdfast's chart. The installation commands create the Secrets, and set the image and the location of backups.

cluster:
  enabled: true
  replicas: 3

settings:
  ingress.auth: token
  ingress.tls.certFile: /etc/holdfast/holdfast-tls/tls.crt
  ingress.tls.keyFile: /etc/holdfast/holdfast-tls/tls.key
  admin.tls.certFile: /etc/holdfast/holdfast-tls/tls.crt
  admin.tls.keyFile: /etc/holdfast/holdfast-tls/tls.key
  # Must contain the addresses of the cluster's Services.
  deployments.allowedNetworks: private
  # Alerts link to this address. Their receiver is in the Secret holdfast-env.
  incidents.consoleUrl: https://localhost:9070
  retention.workflow: 7d
  retention.journal: 7d

backup:
  interval: 1h
  keep: 72
  # Longer than the age of the oldest backup.
  restoreWindow: 4d

envSecrets: [holdfast-env]
fileSecrets: [holdfast-tls, authorities]
env:
  - { name: NODE_EXTRA_CA_CERTS, value: /etc/holdfast/authorities/ca.crt }
  # For `kubectl exec … holdfast`. The certificate must cover this host.
  - { name: HOLDFAST_ADMIN_URL, value: "https://localhost:9070" }

resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 2Gi }
