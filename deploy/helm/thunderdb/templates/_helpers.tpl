{{- define "thunderdb.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{- define "thunderdb.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "thunderdb.labels" -}}
{{ include "thunderdb.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* The first three nodes. The list is fixed so that scaling up restarts no pods. */ -}}
{{- define "thunderdb.seeds" -}}
{{- $name := include "thunderdb.name" . }}
{{- range $i := until (int (min 3 .Values.replicaCount)) }}{{ if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $name }}-nodes.{{ $.Release.Namespace }}.svc:7946{{ end }}
{{- end }}

{{- define "thunderdb.scheme" -}}
{{ if .Values.tls.secret }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}

{{- /* A numeric tag from a values file is a float, which would print as 2.0260101e+07. */ -}}
{{- define "thunderdb.tag" -}}
{{ if kindIs "string" .Values.image.tag }}{{ .Values.image.tag }}{{ else }}{{ int64 .Values.image.tag }}{{ end }}
{{- end }}

{{- define "thunderdb.serviceAccount" -}}
{{ if (.Values.serviceAccount).name }}{{ .Values.serviceAccount.name }}{{ else if (.Values.serviceAccount).create }}{{ include "thunderdb.name" . }}{{ end }}
{{- end }}

{{- /* Non-empty if clients may need a certificate, however that was configured. */ -}}
{{- define "thunderdb.clientAuth" -}}
{{- if .Values.tls.clientAuth }}true{{ end }}
{{- range .Values.extraArgs }}{{ if hasPrefix "--tls-client-auth" . }}true{{ end }}{{ end }}
{{- range .Values.extraEnv }}{{ if eq .name "THUNDERDB_TLS_CLIENT_AUTH" }}true{{ end }}{{ end }}
{{- end }}

{{- /*
Takes the context, a probe name and the timeout of an HTTP probe. The kubelet has no client certificate, so mTLS needs
the CLI. That shares the node's CPU limit, and can take many seconds to start.
*/ -}}
{{- define "thunderdb.probe" -}}
{{- $name := index . 1 }}
{{- if include "thunderdb.clientAuth" (first .) -}}
exec: {command: [/thunderdb, health, --probe={{ $name }}]}
timeoutSeconds: 30
{{- else -}}
httpGet: {path: /{{ $name }}z, port: http, scheme: {{ include "thunderdb.scheme" (first .) }}}
timeoutSeconds: {{ last . }}
{{- end }}
{{- end }}

{{- /* The defaults are not in values.yaml, which `helm upgrade --reuse-values` ignores. */ -}}
{{- define "thunderdb.podSecurityContext" -}}
{{- $context := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532
  "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := .Values.podSecurityContext }}
{{- $_ := set $context $field $value }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{- define "thunderdb.podLabels" -}}
{{- range $label, $_ := include "thunderdb.selector" . | fromYaml }}
{{- if hasKey $.Values.podLabels $label }}
{{- fail (printf "podLabels cannot set %s, which selects the pods" $label) }}
{{- end }}
{{- end }}
{{- toYaml .Values.podLabels }}
{{- end }}

{{- /* Non-empty if the values provide a directory for temporary files. */ -}}
{{- define "thunderdb.hasTempDir" -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}true{{ end }}{{ end }}
{{- range .Values.extraEnv }}{{ if eq .name "TMPDIR" }}true{{ end }}{{ end }}
{{- end }}
