# Slipway in a cluster, with the namespace "apps" as its region "here": docs/slipway/kubernetes.md. Put in your own image, addresses and host
# names, which are those with "example". The pod waits until you have made its secret:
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
# It holds only in the namespaces that bind it. A cluster in which Slipway does not run needs no more than `apply --selector slipway=rights`.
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
  # To see whether an application's patch may name them.
  - {
      apiGroups: [""],
      resources: [secrets, configmaps, serviceaccounts, persistentvolumeclaims],
      verbs: [get],
    }
  # Optional: to quote the result of a failed probe, and to detect every eviction of a release command.
  - { apiGroups: [""], resources: [events], verbs: [list] }
  # For `slipway logs` and `slipway run`.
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
  # "trustProxies" are the addresses of the Ingress' pods.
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
# The edge tells the applications apart, so no deployment or switch changes this. `slipway domain add shop.apps.example` gives one a name.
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
  # Two Slipways cannot share data. A StatefulSet starts the next pod only when the last one is gone.
  replicas: 1
  selector:
    matchLabels: { app: slipway }
  template:
    metadata:
      labels: { app: slipway }
    spec:
      serviceAccountName: slipway
      # Longer than the half minute that the edge gives to requests that are under way.
      terminationGracePeriodSeconds: 60
      # Kubernetes would make variables such as SLIPWAY_PORT for the service, among those that are Slipway's settings.
      enableServiceLinks: false
      # Then the pod's first process collects those that have ended without a parent. Node does not.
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
          # Visitors come as soon as the edge listens, and also while the database or the store is away.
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
        # The engine's log and the key of the secrets. A block device that can follow the pod: locks and syncs of network file systems
        # are not as reliable.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
