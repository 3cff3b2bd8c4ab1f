# One fake region. Replace NAME and IMAGE before you apply it.
apiVersion: v1
kind: Service
metadata:
  name: region-NAME
spec:
  selector: { app: region-NAME }
  ports:
    - { port: 80, targetPort: 8000 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: region-NAME
spec:
  selector:
    matchLabels: { app: region-NAME }
  template:
    metadata:
      labels: { app: region-NAME }
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: region
          image: IMAGE
          env:
            - { name: REGION, value: NAME }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
