# Runs Slipway in a cluster, with the namespace "apps" as its region "here". See docs/slipway/kubernetes.md. Replace the image, addresses
# and host names that contain "example". The pod waits until you create its secret:
#   kubectl -n slipway create secret generic slipway --from-file=mysql-password --from-file=s3-credentials --from-file=registry-logins.json
apiVersion: v1
kind: Namespace
metadata:
  name: slipway
  labels: { slipway: rights }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: slipway
  namespace: slipway
  labels: { slipway: rights }
---
# This role applies only in the namespaces that bind it. If Slipway runs outside the cluster, `apply --selector slipway=rights` is enough.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: slipway-region
  labels: { slipway: rights }
rules:
  - { apiGroups: [""], resources: [secrets, pods], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, patch, delete] }
  - { apiGroups: [batch], resources: [jobs], verbs: [list, watch, create, patch, delete] }
  - {
      apiGroups: [autoscaling],
      resources: [horizontalpodautoscalers],
      verbs: [list, watch, create, patch, delete],
    }
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list, watch, create, patch, delete] }
  # Used to check whether an application's patch may reference these resources.
  - {
      apiGroups: [""],
      resources: [secrets, configmaps, serviceaccounts, persistentvolumeclaims],
      verbs: [get],
    }
  # Optional. Used to report the result of a failed probe, and to detect every eviction of a release command.
  - { apiGroups: [""], resources: [events], verbs: [list] }
  # Used by `slipway logs` and `slipway run`.
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/attach], verbs: [get, create] }
---
apiVersion: v1
kind: Namespace
metadata:
  name: apps
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: slipway
  namespace: apps
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-region }
subjects:
  - { kind: ServiceAccount, name: slipway, namespace: slipway }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: slipway
  namespace: slipway
data:
  # Set "trustProxies" to the addresses of the Ingress controller's pods.
  config.json: |
    {
      "kubernetes": { "here": { "namespace": "apps" } },
      "database": "mysql://slipway@mysql.example/slipway?password-file=/etc/slipway-secret/mysql-password",
      "store": "s3://slipway/team",
      "storeEndpoint": "https://s3.example",
      "storeCredentialsFile": "/etc/slipway-secret/s3-credentials",
      "registry": "registry.example/team",
      "registryAuth": "/etc/slipway-secret/registry-logins.json",
      "trustProxies": "10.0.0.0/8"
    }
---
apiVersion: v1
kind: Service
metadata:
  name: slipway
  namespace: slipway
spec:
  selector: { app: slipway }
  ports:
    - { name: edge, port: 80, targetPort: edge }
    - { name: control, port: 7070 }
---
# The edge proxy routes requests to applications, so deployments and traffic switches never change this Ingress. To give an application a
# host name, run `slipway domain add shop.apps.example`.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: slipway
  namespace: slipway
spec:
  rules:
    - host: "*.apps.example"
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: slipway, port: { name: edge } } } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: slipway
  namespace: slipway
spec:
  serviceName: slipway
  # Two Slipway instances cannot share a data directory. A StatefulSet starts a new pod only after the previous one has terminated.
  replicas: 1
  selector:
    matchLabels: { app: slipway }
  template:
    metadata:
      labels: { app: slipway }
    spec:
      serviceAccountName: slipway
      # Longer than the 30 seconds that the edge proxy allows for in-flight requests.
      terminationGracePeriodSeconds: 60
      # Otherwise Kubernetes would set service variables such as SLIPWAY_PORT, which collide with Slipway's settings.
      enableServiceLinks: false
      # Lets the pod's init process reap orphaned processes, which Node does not do.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: slipway
          image: registry.example/team/slipway
          env:
            - { name: SLIPWAY_CONFIG, value: /etc/slipway/config.json }
          ports:
            - { name: edge, containerPort: 8000 }
            - { name: control, containerPort: 7070 }
          # The pod receives traffic as soon as the edge proxy listens, even while the database or the store is unavailable.
          readinessProbe:
            tcpSocket: { port: edge }
            periodSeconds: 1
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/slipway }
            - { name: secret, mountPath: /etc/slipway-secret }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: config, configMap: { name: slipway } }
        - { name: secret, secret: { secretName: slipway } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Holds the engine's log and the encryption key for secrets. Use a block device that can move with the pod. Locks and syncs are less
        # reliable on network file systems.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
