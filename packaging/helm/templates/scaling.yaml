{{- $name := include "dunlin.name" . -}}
# The only hook. Before the StatefulSet changes, it stores the number of nodes, and waits until those beyond it have left.
# At a first install it finds no cluster and does nothing, apart from replacing a Job that an earlier release has left.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "dunlin.metadata" (list . "-scale") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  ttlSecondsAfterFinished: 600
  podFailurePolicy:
    rules:
      {{- /* After 8, a retry would store an outdated number. */}}
      - { action: FailJob, onExitCodes: { operator: In, values: [2, 4, 8] } }
  template:
    metadata:
      labels: {{- include "dunlin.labels" . | nindent 8 }}
        app.kubernetes.io/component: scale
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- /* As process 1, kv does not end on SIGTERM. It may be killed at any point. */}}
      terminationGracePeriodSeconds: 1
      {{- include "dunlin.pod" . | nindent 6 }}
      containers:
        - name: scale
          command: [/bin/kv, cluster, scale]
          args: {{- include "dunlin.group" . | nindent 12 }}
            - --only=remove
            - --if-founded
            - --while-resolves={{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}.
          envFrom:
            - configMapRef: { name: {{ $name }}-peers, optional: true }
            - configMapRef: { name: {{ $name }}-founded, optional: true }
          env: {{- include "dunlin.jobEnvironment" . | nindent 12 }}
          resources: {{ toJson .Values.jobResources }}
          {{- include "dunlin.toolContainer" . | nindent 10 }}
