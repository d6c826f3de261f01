{{- $name := include "dunlin.name" . }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until (int .Values.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $name .) }}
{{- end -}}
# Records that the cluster is founded, adds new pods to it, grows their volumes, and replaces outdated pods when that is safe.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "dunlin.metadata" (list . "-controller") | nindent 2 }}
spec:
  replicas: 1
  strategy: { type: Recreate }
  revisionHistoryLimit: 1
  progressDeadlineSeconds: 86400 # moving data can take hours
  selector:
    matchLabels: {{- include "dunlin.labels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels: {{- include "dunlin.labels" . | nindent 8 }}
        app.kubernetes.io/component: controller
    spec:
      serviceAccountName: {{ $name }}-controller
      terminationGracePeriodSeconds: 1 # it may be killed at any point
      {{- include "dunlin.pod" . | nindent 6 }}
      containers:
        - name: controller
          command: [/bin/kv, cluster, control]
          args: {{- include "dunlin.group" . | nindent 12 }}
            - --revision={{ include "dunlin.revision" . }}
            {{- include "dunlin.stopLevel" . | nindent 12 }}
          env: {{- include "dunlin.jobEnvironment" . | nindent 12 }}
          # It is ready when nothing is left to do, so whoever waits for the release waits for that.
          readinessProbe:
            tcpSocket: { port: 7402 }
            periodSeconds: 2
            failureThreshold: 1
          resources: {{ toJson .Values.jobResources }}
          {{- include "dunlin.toolContainer" . | nindent 10 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "dunlin.metadata" (list . "-controller") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "dunlin.metadata" (list . "-controller") | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list] }
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}] }
  - { apiGroups: [""], resources: [services], verbs: [get], resourceNames: [{{ $name }}-nodes] }
  # Some clusters let only those set an object's owners who may also delete it.
  - { apiGroups: [""], resources: [configmaps], verbs: [get, create, patch, delete], resourceNames: [{{ $name }}-founded] }
  - { apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [patch], resourceNames: {{ toJson $claims }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "dunlin.metadata" (list . "-controller") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-controller }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-controller, namespace: {{ quote .Release.Namespace }} }
