{{- if .Values.redisCluster }}
{{- fail "redisCluster was removed: move the cluster clients to port 7000 with redisClusterPorts=true, as CHANGELOG.md describes, and then set redisCluster=false" }}
{{- end }}
{{- $name := include "thunderdb.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "thunderdb.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # a node is ready only once most of them are up
  selector:
    matchLabels: {{- include "thunderdb.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "thunderdb.selector" . | nindent 8 }}
        {{- if .Values.podLabels }}
        {{- include "thunderdb.podLabels" . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with include "thunderdb.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 150 # preStop, plus up to 10 s to drain requests
      securityContext: {{- include "thunderdb.podSecurityContext" . | nindent 8 }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        # Zones are spread by anti-affinity instead: the scheduler ignores all spread
        # constraints on a node that lacks the label of any one of them.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "thunderdb.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: thunderdb
          image: "{{ .Values.image.repository }}:{{ include "thunderdb.tag" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            - --http=0.0.0.0:8080
            - --gossip=0.0.0.0:7946
            - --peer=0.0.0.0:7947
            - --advertise=$(POD_IP)
            - --store=disk:/data
            - --join={{ include "thunderdb.seeds" . }}
            # Create a cluster if a majority of the seeds is up and none belongs to one.
            - --bootstrap-expect={{ min 2 .Values.replicaCount }}
            {{- if .Values.clients }}
            - --tokens=/etc/thunderdb/secret/clients
            {{- end }}
            {{- if .Values.redis }}
            - --redis=0.0.0.0:6379
            {{- else if .Values.sentinel }}
            {{- fail "sentinel requires redis=true" }}
            {{- end }}
            {{- if .Values.sentinel }}
            - --sentinel=0.0.0.0:26379
            {{- end }}
            {{- if .Values.redisClusterPorts }}
            - --redis-cluster-addr=0.0.0.0:7000
            {{- end }}
            {{- if .Values.tls.clientAuth }}
            {{- $_ := required "tls.clientAuth requires tls.secret" .Values.tls.secret }}
            - --tls-client-auth
            {{- end }}
            {{- if (.Values.backup).target }}
            - {{ print "--backup=" .Values.backup.target | quote }}
            - --backup-every={{ dig "every" "1h" .Values.backup }}
            - --backup-keep={{ dig "keep" "168h" .Values.backup }}
            {{- end }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env: # also used by CLI commands in the pod
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: THUNDERDB_ZONE # Kubernetes gives pods this label since 1.35; before, all are in one zone
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: THUNDERDB_TOKEN
              value: "@/etc/thunderdb/secret/token"
            {{- if not (include "thunderdb.hasTempDir" .) }}
            - name: TMPDIR # for import and export; with an emptyDir, a plain `kubectl drain` would refuse the pod
              value: /data
            {{- end }}
            {{- if .Values.holdFeatureLevel }}
            - name: THUNDERDB_HOLD_FEATURE_LEVEL
              value: "true"
            {{- end }}
            {{- if or .Values.redis .Values.redisClusterPorts }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- end }}
            {{- if .Values.redisClusterPorts }}
            - name: THUNDERDB_REDIS_CLUSTER_ADVERTISE
              value: {{ .Values.redisClusterAdvertise | default (printf "$(POD_NAME).%s-nodes.%s.svc" $name .Release.Namespace) | quote }}
            {{- end }}
            {{- if .Values.redis }}
            - name: THUNDERDB_SENTINEL_ADVERTISE # a name, because a certificate cannot list pod IPs
              value: {{ .Values.sentinelAdvertise | default (printf "$(POD_NAME).%s-nodes.%s.svc:6379" $name .Release.Namespace) | quote }}
            {{- end }}
            {{- if .Values.tls.secret }}
            - name: THUNDERDB_TLS_CA
              value: /etc/thunderdb/tls/ca.crt
            - name: THUNDERDB_TLS_CERT
              value: /etc/thunderdb/tls/tls.crt
            - name: THUNDERDB_TLS_KEY
              value: /etc/thunderdb/tls/tls.key
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: peer, containerPort: 7947}
            {{- if .Values.redis }}
            - {name: redis, containerPort: 6379}
            {{- end }}
            {{- if .Values.sentinel }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
            {{- if .Values.redisClusterPorts }}
            - {name: redis-cluster, containerPort: 7000}
            - {name: redis-standby, containerPort: 17000}
            {{- end }}
          startupProbe: # do not restart a joining node while it receives its data
            {{- include "thunderdb.probe" (list . "startup" 5) | nindent 12 }}
            periodSeconds: 5
            failureThreshold: 17280 # a day
          livenessProbe:
            {{- include "thunderdb.probe" (list . "live" 5) | nindent 12 }}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            {{- include "thunderdb.probe" (list . "ready" 3) | nindent 12 }}
            periodSeconds: 5
          {{- if ge (int .Values.replicaCount) 3 }}
          # A rolling update checks only the pod it has just restarted, so each pod waits for full
          # replication before it stops. New zones and weights do not delay it, so they can share a rebalance.
          lifecycle:
            preStop: {exec: {command: [/thunderdb, status, --wait, --allow-pending, --timeout=2m]}}
          {{- end }}
          securityContext:
            readOnlyRootFilesystem: true # except /data
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /etc/thunderdb/secret, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /etc/thunderdb/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: secret
          secret: {secretName: {{ .Values.secret }}, defaultMode: 0440}
        {{- if .Values.tls.secret }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secret }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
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
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey .Values.affinity "podAntiAffinity") }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "thunderdb.selector" . | nindent 20 }}
        {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
