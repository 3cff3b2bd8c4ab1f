# A single server with a persistent volume. docs/operations/packaging.md explains how to build the image. Before the first `kubectl apply`, run:
#   kubectl create secret generic holdfast --from-literal=admin-token="$(openssl rand -hex 32)"
apiVersion: v1
kind: Service
metadata:
  name: holdfast
spec:
  selector: { app: holdfast }
  ports:
    - { name: ingress, port: 8080 }
    - { name: admin, port: 9070 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
spec:
  serviceName: holdfast
  # Two servers cannot share a data directory. A StatefulSet starts a new pod only after the previous one has terminated.
  replicas: 1
  selector:
    matchLabels: { app: holdfast }
  template:
    metadata:
      labels: { app: holdfast }
    spec:
      # A graceful shutdown takes one or two seconds. No data is lost if the server is killed instead.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: holdfast
          image: holdfast
          env:
            - name: HOLDFAST_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: { name: holdfast, key: admin-token }
            # Makes the C library retain less memory after large requests, which saves about a quarter of the memory.
            - { name: MALLOC_ARENA_MAX, value: "2" }
          ports:
            - { name: ingress, containerPort: 8080 }
            - { name: admin, containerPort: 9070 }
          # The first start after an upgrade may migrate the data to a new format. The server may not respond for several minutes.
          startupProbe:
            httpGet: { path: /livez, port: ingress }
            periodSeconds: 5
            failureThreshold: 720
          # Fails while the server loads its data and while the disk is full. The pod then receives no traffic but is not restarted.
          readinessProbe:
            httpGet: { path: /readyz, port: ingress }
            periodSeconds: 5
          # Fails only if a restart would help.
          livenessProbe:
            httpGet: { path: /livez, port: ingress }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Use a local disk or a block device. Locks and syncs are less reliable on network file systems.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 40Gi }
