{{- $name := include "thunderdb.name" . }}
{{- /*
The members that this upgrade would stop: pods that are ready, or are still starting or joining. A pod that has left
has started and is not ready. lookup finds nothing in `helm template`, and `helm rollback` renders no templates.
*/}}
{{- $ready := list }}
{{- $members := list }}
{{- if and .Release.IsUpgrade (not .Values.skipScaleDownCheck) }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- range untilStep (int .Values.replicaCount) $current 1 }}
{{- $podName := printf "%s-%d" $name . }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $ready = append $ready $pod }}
{{- $members = append $members $podName }}
{{- end }}
{{- end }}
{{- range dig "status" "containerStatuses" list $pod }}
{{- if and (eq .name "thunderdb") (.state).running (not .started) }}
{{- $members = append $members $podName }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $stopsOneOfTwo := and $members (eq (int .Values.replicaCount) 1) }}
{{- if or $stopsOneOfTwo (gt (len $members) 1) }}
{{- fail (printf "stopping %s can make keys unavailable: first run `/thunderdb leave` in each pod, one at a time, and wait until it has succeeded and the pod is no longer ready; or set skipScaleDownCheck=true" (join ", " $members)) }}
{{- end }}
{{- if $ready }}
# Fails the upgrade if the other members lack the space for the data of the pod that would stop.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  labels: {{- include "thunderdb.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded # a failed job keeps its log
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: # not those of the nodes, which the services select
        app.kubernetes.io/name: {{ .Chart.Name }}-check
        app.kubernetes.io/instance: {{ .Release.Name }}
        {{- if .Values.podLabels }}
        {{- include "thunderdb.podLabels" . | nindent 8 }}
        {{- end }}
    spec:
      restartPolicy: Never
      {{- with (first $ready).spec.serviceAccountName }}
      serviceAccountName: {{ quote . }} # it may provide the image pull secrets
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      hostAliases: # every node's certificate has this name, but not that of its pod
        - {ip: {{ (first $ready).status.podIP | quote }}, hostnames: [node.thunderdb.internal]}
      securityContext: {{- include "thunderdb.podSecurityContext" . | nindent 8 }}
      containers:
        - name: check
          image: "{{ .Values.image.repository }}:{{ include "thunderdb.tag" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - leave
            - --dry-run
            - --addr=node.thunderdb.internal:8080
            - --token=@/etc/thunderdb/secret/token
            {{- if .Values.tls.secret }}
            - --tls-ca=/etc/thunderdb/tls/ca.crt
            - --tls-cert=/etc/thunderdb/tls/tls.crt
            - --tls-key=/etc/thunderdb/tls/tls.key
            {{- end }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {cpu: 500m, memory: 128Mi}
          volumeMounts:
            - {name: secret, mountPath: /etc/thunderdb/secret, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /etc/thunderdb/tls, readOnly: true}
            {{- end }}
      volumes:
        - name: secret
          secret: {secretName: {{ .Values.secret }}, defaultMode: 0440}
        {{- if .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secret }}, defaultMode: 0440}
        {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
