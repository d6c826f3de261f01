# Before the StatefulSet changes: stores the number, and waits until the nodes beyond it have left.
# Both hooks have one name, so each ends a Job that an interrupted Helm has left running.
# A region that is installed again skips it: without its pods there may be no majority.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "dunlin.metadata" (list . "-scale") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if and .Values.join (not (include "dunlin.keptVolumes" .)) }}pre-install,{{ end }}pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec: {{- include "dunlin.scale" (list . "--only=remove") | nindent 2 }}
---
# With --wait, Helm runs the next hook only once the new pods are ready, so this adds them meanwhile.
# Helm would wait for a Job that is a hook, and one that is not makes the rollback of a failed upgrade fail.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "dunlin.metadata" (list . "-add") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if .Values.join }}pre-install,{{ end }}pre-upgrade,pre-rollback
    helm.sh/hook-weight: "2"
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec: {{- include "dunlin.scale" (list . "--only=add") | nindent 6 }}
---
# Replaces and deletes that CronJob.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "dunlin.metadata" (list . "-add") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback,post-delete
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  schedule: "* * * * *"
  suspend: true
  jobTemplate:
    spec: {{- include "dunlin.scale" (list . "--only=add") | nindent 6 }}
---
# Adds the new pods. Helm returns when the data has moved.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "dunlin.metadata" (list . "-scale") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec: {{- include "dunlin.scale" (list .) | nindent 2 }}
---
# Ends such a Job with the release: it would scale the next one of this name.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "dunlin.metadata" (list . "-scale") | nindent 2 }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  completions: 0 # starts no pod
  {{- include "dunlin.scale" (list . "--only=add") | nindent 2 }}
