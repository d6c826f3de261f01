{{- if .Values.monitoring.enabled }}
{{- $job := printf "%s/%s" .Release.Namespace (include "dunlin.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "dunlin.metadata" (list . "") | nindent 2 }}
  {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "dunlin.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ .Values.monitoring.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ quote $job }} }
        # A pod's address changes with each restart.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
      {{- if eq (include "dunlin.scheme" .) "HTTPS" }}
      scheme: https
      tlsConfig:
        ca: { secret: { name: {{ quote .Values.tls.secret }}, key: ca.crt } }
        serverName: {{ include "dunlin.name" . }}-0.{{ include "dunlin.domain" . }}
      {{- end }}
---
{{- /* Each rule gets this release's job, so that two releases do not both raise an alert. */}}
{{- $alerts := .Files.Get "alerts.yml" | fromYaml }}
{{- $own := printf "job=%q" $job }}
{{- range required "the chart's alerts.yml has no rules: it is a symbolic link to docs/alerts.yml" $alerts.groups }}
{{- range .rules }}
{{- $expression := regexReplaceAll "\\bdunlin_\\w+" .expr (printf "${0}{%s}" $own) }}
{{- $_ := set . "expr" ($expression | replace "\"}{" "\"," | replace "job=\"dunlin\"" $own) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "dunlin.metadata" (list . "") | nindent 2 }}
  {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
