apiVersion: v1
kind: Service
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  selector: {{ include "holdfast.selector" . }}
  ports:
    - { name: ingress, port: 8080 }
    - { name: admin, port: 9070 }
