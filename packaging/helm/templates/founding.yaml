{{- /*
Pods may found a cluster only while this ConfigMap says so. It is a hook, so neither a rollback to
the first revision nor --reuse-values brings it back.
*/ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "dunlin.metadata" (list . "-founding") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation
data:
  DUNLIN_FOUNDERS: "{{ ternary .Values.replicas 0 (and .Values.found .Release.IsInstall) }}"
---
# Replaces and deletes that ConfigMap, after the Job has seen the cluster work.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "dunlin.metadata" (list . "-founding") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,pre-upgrade,pre-rollback,post-delete
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
