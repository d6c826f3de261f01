# The names of the pods. Nodes become ready only after they have reached each other.
apiVersion: v1
kind: Service
metadata: {{- include "dunlin.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "dunlin.nodeLabels" . | nindent 4 }}
  ports:
    - { name: peer, port: 7201, targetPort: peer }
    - { name: metrics, port: 7401, targetPort: metrics }
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "dunlin.metadata" (list . "") | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "dunlin.nodeLabels" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7101, targetPort: grpc }
    {{- if (.Values.http).enabled }}
    - { name: http, port: 7501, targetPort: http }
    {{- end }}
    {{- if or .Values.redis.passwordSecret .Values.tls.secret }}
    - { name: redis, port: 6379, targetPort: redis }
    {{- end }}
