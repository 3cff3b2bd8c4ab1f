{{- $service := .Values.service | default dict }}
apiVersion: v1
kind: Service
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
  {{- with $service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "holdfast.serviceType" $service | nindent 2 }}
  selector: {{ include "holdfast.selector" . }}
  ports:
    - { name: ingress, port: {{ include "holdfast.port" . }}, targetPort: 8080 }
    - { name: admin, port: 9070 }
