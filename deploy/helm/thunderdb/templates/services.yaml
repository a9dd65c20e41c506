{{- $name := include "thunderdb.name" . }}
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "thunderdb.labels" . | nindent 4 }}
spec:
  selector: {{- include "thunderdb.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8080, targetPort: http}
    {{- if .Values.redis }}
    - {name: redis, port: 6379, targetPort: redis}
    {{- end }}
    {{- if .Values.sentinel }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
    {{- if .Values.redisClusterPorts }}
    - {name: redis-cluster, port: 7000, targetPort: redis-cluster}
    {{- end }}
---
# Headless service for peer discovery, which must work before any pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "thunderdb.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "thunderdb.selector" . | nindent 4 }}
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
    - {name: peer, port: 7947, targetPort: peer}
    - {name: http, port: 8080, targetPort: http}
