{{- if .Values.backup.claim -}}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "dunlin.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels: {{- include "dunlin.labels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: Never
          {{- include "dunlin.pod" . | nindent 10 }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.backup.claim }} } }
          containers:
            - name: backup
              command: [/bin/kv, backup, /backups, --keep, "{{ int .Values.backup.keep }}", --timeout, 30s]
              env: {{- include "dunlin.jobEnvironment" . | nindent 16 }}
              resources: {{ toJson .Values.jobResources }}
              {{- include "dunlin.container" . | nindent 14 }}
                - { name: backups, mountPath: /backups }
{{- end }}
