{{/* Pods are NAME-0, NAME-1, ..., and these are the ids of their nodes. */}}
{{- define "dunlin.name" -}}
{{ .Release.Name }}{{ if not (contains "dunlin" .Release.Name) }}-dunlin{{ end }}
{{- end }}

{{- define "dunlin.domain" -}}
{{ include "dunlin.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* This release's hosts come first, because the founders are the first of the list. */}}
{{- define "dunlin.peers" -}}
{{- $hosts := list }}
{{- range until (int .Values.replicas) }}
{{- $hosts = append $hosts (printf "%s-%d.%s" (include "dunlin.name" $) . (include "dunlin.domain" $)) }}
{{- end }}
{{- concat $hosts .Values.join | join "," }}
{{- end }}

{{- define "dunlin.keptVolumes" -}}
{{- $kept := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch (printf "^data-%s-[0-9]+$" (include "dunlin.name" $)) .metadata.name }}
{{- $kept = append $kept .metadata.name }}
{{- end }}
{{- end }}
{{- join ", " $kept }}
{{- end }}

{{- define "dunlin.labels" -}}
app.kubernetes.io/name: dunlin
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "dunlin.nodeLabels" -}}
{{ include "dunlin.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes a list: the context, and the suffix of the name. */}}
{{- define "dunlin.metadata" -}}
name: {{ include "dunlin.name" (first .) }}{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{- include "dunlin.labels" (first .) | nindent 2 }}
{{- end }}

{{- define "dunlin.scheme" -}}
{{ if and .Values.tls.secret (eq .Values.tls.required "everything") }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}

{{/* What all pods share. It ends with the volumes, so that more can follow. */}}
{{- define "dunlin.pod" -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  {{- /* Otherwise each mount touches all files, and the node takes its data for a copy. */}}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
volumes:
  {{- with .Values.tls.secret }}
  - { name: tls, secret: { secretName: {{ quote . }} } }
  {{- end }}
{{- end }}

{{/* What all containers share. It ends with the mounts. */}}
{{- define "dunlin.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  {{- if .Values.tls.secret }}
  - { name: tls, mountPath: /run/secrets/tls, readOnly: true }
  {{- end }}
{{- end }}

{{/* The same for the controller and the hook. If the nodes stay at 0.3, whose kv lacks their commands, they use the chart's version. */}}
{{- define "dunlin.toolContainer" -}}
{{- $values := deepCopy .Values }}
{{- if hasPrefix "0.3." $values.image.tag }}{{ $_ := set $values.image "tag" "" }}{{ end }}
{{- include "dunlin.container" (dict "Values" $values "Chart" .Chart) }}
{{- end }}

{{/* A node's certificate makes kv an admin. While TLS is optional, some nodes may not have it yet. */}}
{{- define "dunlin.kvCredentials" -}}
{{- if and .Values.tls.secret (ne .Values.tls.required "nothing") -}}
- { name: KV_TLS_AUTHORITY, value: /run/secrets/tls/ca.crt }
- { name: KV_TLS_CERTIFICATE, value: /run/secrets/tls/tls.crt }
- { name: KV_TLS_KEY, value: /run/secrets/tls/tls.key }
{{- end }}
{{- end }}

{{- define "dunlin.jobEnvironment" -}}
- { name: KV_ENDPOINTS, value: "{{ include "dunlin.peers" . | replace "," ":7101," }}:7101" }
- { name: KV_TIMEOUT, value: 10s }
{{ include "dunlin.kvCredentials" . }}
{{- end }}

{{/* The arguments that `kv cluster scale` and `kv cluster control` share. */}}
{{- define "dunlin.group" -}}
- {{ include "dunlin.name" . }}
- --nodes={{ .Values.replicas }}
- --domain={{ include "dunlin.domain" . }}
{{- if .Values.join }}
- --region-replicas={{ .Values.replicationFactor }}
{{- end }}
{{- end }}

{{/* The level at which a node must be safe to stop. With fewer than three copies, QUORUM may need them all. */}}
{{- define "dunlin.stopLevel" -}}
{{ if lt (int .Values.replicationFactor) 3 }}- --level=one{{ end }}
{{- end }}

{{/* Ties the controller to the StatefulSet of the same values. Release.Revision is always 1 in `helm template`. */}}
{{- define "dunlin.revision" -}}
{{ list .Chart.Version .Values | toJson | sha256sum | trunc 16 }}
{{- end }}
