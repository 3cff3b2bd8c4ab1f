# The template of one version of the handlers. deploy-handlers.sh replaces the names, the selectors and the image.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: shop }
  ports:
    - { name: handlers, port: 9080 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 2
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      # Longer than the ten seconds for which the SDK waits for running steps.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      # Puts the pods of each version on different nodes.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { holdfast/application: shop }
          matchLabelKeys: [holdfast/version]
      containers:
        - name: shop
          image: shop
          env:
            - { name: REGION_URL, value: "http://region-REGION" }
            # Go trusts these authorities in addition to the public ones.
            - { name: SSL_CERT_DIR, value: /authorities }
          envFrom:
            - configMapRef: { name: holdfast-identity }
            - secretRef: { name: shop }
          volumeMounts:
            - { name: authorities, mountPath: /authorities }
          ports:
            - { name: handlers, containerPort: 9080 }
          readinessProbe:
            httpGet: { port: handlers, path: /health }
            periodSeconds: 5
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      volumes:
        - { name: authorities, secret: { secretName: authorities } }
