{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "thunderdb.name" . }}
  labels: {{- include "thunderdb.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "thunderdb.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes # includes pods that are not ready
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings: # the alert rules expect one job per cluster
        - {targetLabel: job, replacement: {{ .Release.Namespace }}/{{ include "thunderdb.name" . }}}
      authorization:
        credentials: {name: {{ .Values.secret }}, key: {{ .Values.serviceMonitor.tokenKey }}}
      {{- if .Values.tls.secret }}
      scheme: https
      tlsConfig:
        serverName: node.thunderdb.internal
        ca: {secret: {name: {{ .Values.tls.secret }}, key: ca.crt}}
        {{- if include "thunderdb.clientAuth" . }}
        {{- $client := .Values.serviceMonitor.tlsSecret | default .Values.tls.secret }}
        cert: {secret: {name: {{ $client }}, key: tls.crt}}
        keySecret: {name: {{ $client }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}
