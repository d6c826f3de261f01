{{- if .Values.backup.claim }}
{{- range $action := list "backup" "restore" }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "dunlin.metadata" (list $ (print "-" $action)) | nindent 2 }}
spec:
  schedule: {{ quote $.Values.backup.schedule }}
  {{- /* The restore is only a template for `kubectl create job`. */}}
  suspend: {{ eq $action "restore" }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      {{- if eq $action "restore" }}
      backoffLimit: 0
      {{- else }}
      {{- /* A pod that never starts would block all later backups. */}}
      activeDeadlineSeconds: 82800
      {{- end }}
      template:
        metadata:
          labels: {{- include "dunlin.labels" $ | nindent 12 }}
            app.kubernetes.io/component: {{ $action }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "dunlin.pod" $ | nindent 10 }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote $.Values.backup.claim }} } }
          containers:
            - name: {{ $action }}
              command: [/bin/kv, {{ $action }}, --timeout, 30s]
              args: [/backups{{ if eq $action "backup" }}, --keep, "{{ int $.Values.backup.keep }}"{{ end }}]
              env: {{- include "dunlin.jobEnvironment" $ | nindent 16 }}
              resources: {{ toJson $.Values.jobResources }}
              {{- include "dunlin.container" $ | nindent 14 }}
                - { name: backups, mountPath: /backups }
{{- end }}
{{- end }}
