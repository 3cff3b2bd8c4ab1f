/** A team's existing manifests for an application that is migrating to Slipway. The container runs `step-app`. */

export const TEAM_MANIFESTS = `
apiVersion: v1
kind: Service
metadata: { name: store }
spec:
  selector: { app: store }
  ports: [{ port: 80, targetPort: http }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: store
  namespace: legacy
  labels: { app: store }
spec:
  replicas: 2
  strategy: { type: RollingUpdate }
  selector:
    matchLabels: { app: store }
  template:
    metadata:
      annotations:
      labels: { app: store, team: sales }
    spec:
      serviceAccountName: store
      terminationGracePeriodSeconds: 4
      containers:
        - name: store
          image: registry.example/sales/store:1.4
          command: [/app]
          args: ["serve=:8080"]
          env: [{ name: GREETING, value: hello }]
          ports: [{ name: http, containerPort: 8080, protocol: TCP }]
          resources:
            requests: { cpu: 10m }
          livenessProbe: { httpGet: { path: /, port: http }, periodSeconds: 2, timeoutSeconds: 10 }
          readinessProbe: { httpGet: { path: /, port: http }, periodSeconds: 1, timeoutSeconds: 10 }
          lifecycle:
            preStop: { httpGet: { path: "/?say=draining", port: http } }
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: { name: store-scaler }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: store }
  minReplicas: 2
  maxReplicas: 4
  targetCPUUtilizationPercentage: 60
`;
