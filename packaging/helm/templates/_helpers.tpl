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
automountServiceAccountToken: false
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

{{/* The spec of a Job. Takes a list: the context, and further arguments of `kv cluster scale`. */}}
{{- define "dunlin.scale" -}}
{{- $arguments := rest . }}
{{- with first . -}}
podFailurePolicy:
  rules:
    {{- /* After 8, a retry would store an outdated number. */}}
    - { action: FailJob, onExitCodes: { operator: In, values: [2, 4, 8] } }
template:
  metadata:
    labels: {{- include "dunlin.labels" . | nindent 6 }}
      app.kubernetes.io/component: scale
  spec:
    restartPolicy: Never
    {{- /* As process 1, kv does not end on SIGTERM. It may be killed at any point. */}}
    terminationGracePeriodSeconds: 1
    {{- include "dunlin.pod" . | nindent 4 }}
    containers:
      - name: scale
        command: [/bin/kv, cluster, scale, {{ include "dunlin.name" . }}]
        args:
          - --nodes={{ .Values.replicas }}
          - --domain={{ include "dunlin.domain" . }}
          {{- if .Values.join }}
          - --region-replicas={{ .Values.replicationFactor }}
          {{- end }}
          {{- range $arguments }}
          - {{ . }}
          {{- end }}
        env: {{- include "dunlin.jobEnvironment" . | nindent 10 }}
        resources: {{ toJson .Values.jobResources }}
        {{- include "dunlin.container" . | nindent 8 }}
{{- end }}
{{- end }}
