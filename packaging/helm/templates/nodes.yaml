{{- $name := include "dunlin.name" . }}
{{- /* Empty at a first install, and in `helm template`. */}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
# Outside the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "dunlin.metadata" (list . "-peers") | nindent 2 }}
data:
  DUNLIN_PEERS: {{ include "dunlin.peers" . | quote }}
  {{- /* An upgrade can repair a failed first install, but never allows founding if that did not. */}}
  {{- $wasAllowed := dig "data" "DUNLIN_FOUNDERS" "" (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-peers")) }}
  {{- if and .Values.found (not .Values.join) (or .Release.IsInstall $wasAllowed) (not (dig "status" "readyReplicas" 0 $live)) }}
  # Once the cluster works, the controller creates the ConfigMap {{ $name }}-founded, which overrides this with 0.
  DUNLIN_FOUNDERS: {{ quote .Values.replicas }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "dunlin.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "dunlin.nodeLabels" . | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "dunlin.metadata" (list . "") | nindent 2 }}
  annotations:
    dunlin/revision: {{ include "dunlin.revision" . | quote }}
    dunlin/storage-size: {{ quote .Values.storage.size }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # a node without data is not ready without the others
  {{- $gracePeriod := .Values.terminationGracePeriodSeconds }}
  {{- if and $live (not (dig "metadata" "annotations" "dunlin/revision" "" $live)) }}
  # The first upgrade from 0.3.0 only takes over this default, since server-side apply cannot remove a field that it does not own.
  # Until the next upgrade, the old grace period must hold updates back.
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- $gracePeriod = $live.spec.template.spec.terminationGracePeriodSeconds }}
  {{- else }}
  # The controller replaces the pods, since Kubernetes would not wait for one that is down.
  updateStrategy: { type: OnDelete{{ if $live }}, rollingUpdate: null{{ end }} }
  {{- end }}
  selector:
    matchLabels: {{- include "dunlin.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "dunlin.nodeLabels" . | nindent 8 }}
      {{- /* Otherwise the cluster autoscaler never drains a machine that has this emptyDir. */}}
      annotations: {{ merge (dict) .Values.podAnnotations (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp") | toJson }}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ int $gracePeriod }}
      {{- include "dunlin.pod" . | nindent 6 }}
        - { name: tmp, emptyDir: {} } # where `kv migrate` keeps a snapshot
        {{- with .Values.redis.passwordSecret }}
        - { name: redis, secret: { secretName: {{ quote . }} } }
        {{- end }}
      {{- if .Values.onePodPerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "dunlin.nodeLabels" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule would exclude all machines without a zone
          labelSelector:
            matchLabels: {{- include "dunlin.nodeLabels" . | nindent 14 }}
      containers:
        - name: kvnode
          {{- include "dunlin.container" . | nindent 10 }}
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.redis.passwordSecret }}
            - { name: redis, mountPath: /run/secrets/redis, readOnly: true }
            {{- end }}
          envFrom:
            - configMapRef: { name: {{ $name }}-peers }
            - configMapRef: { name: {{ $name }}-founded, optional: true }
          env:
            - { name: DUNLIN_NODE, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: DUNLIN_CLUSTER, value: {{ quote .Values.cluster }} }
            - { name: DUNLIN_PARTITIONS, value: {{ quote .Values.partitions }} }
            - { name: DUNLIN_REPLICAS, value: {{ quote .Values.replicationFactor }} }
            {{- with .Values.region }}
            - { name: DUNLIN_REGION, value: {{ quote . }} }
            {{- end }}
            {{- if .Values.redis.passwordSecret }}
            - { name: DUNLIN_SERVER_REDIS_PASSWORD_FILE, value: /run/secrets/redis/password }
            {{- end }}
            {{- if .Values.tls.secret }}
            - { name: DUNLIN_TLS_AUTHORITY, value: /run/secrets/tls/ca.crt }
            - { name: DUNLIN_TLS_CERTIFICATE, value: /run/secrets/tls/tls.crt }
            - { name: DUNLIN_TLS_KEY, value: /run/secrets/tls/tls.key }
            - { name: DUNLIN_TLS_REQUIRED, value: {{ .Values.tls.required }} }
            {{- end }}
            {{- if (.Values.http).enabled }}
            {{- $service := printf "%s.%s" $name .Release.Namespace }}
            {{- $hosts := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) }}
            - { name: DUNLIN_HTTP_ADDRESS, value: "0.0.0.0:7501" }
            - name: DUNLIN_SERVER_HTTP_HOSTS
              value: {{ concat $hosts ((.Values.settings.server).http_hosts | default list) | toJson | quote }}
            {{- end }}
            {{- with .Values.settings.default_level }}
            - { name: DUNLIN_DEFAULT_LEVEL, value: {{ . }} }
            {{- end }}
            {{- range $section, $settings := omit .Values.settings "default_level" }}
            {{- range $key, $value := $settings }}
            {{- if not (or (kindIs "invalid" $value) (eq $key "http_hosts")) }}
            - name: DUNLIN_{{ upper $section }}_{{ upper $key }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
            {{- end }}
            {{- end }}
            - { name: KV_ENDPOINTS, value: "$(DUNLIN_NODE).{{ include "dunlin.domain" . }}:7101" }
            {{- include "dunlin.kvCredentials" . | nindent 12 }}
          ports:
            - { name: grpc, containerPort: 7101 }
            - { name: peer, containerPort: 7201 }
            - { name: redis, containerPort: 6379 }
            - { name: metrics, containerPort: 7401 }
            {{- if (.Values.http).enabled }}
            - { name: http, containerPort: 7501 }
            {{- end }}
          {{- if or .Values.join (gt (int .Values.replicationFactor) 1) }}
          # The headless Service's name goes with the release, which ends the wait.
          lifecycle:
            preStop:
              exec:
                command:
                  - /bin/kv
                  - cluster
                  - safe-to-stop
                  - --wait
                  - --while-resolves={{ include "dunlin.domain" . }}.
                  - --timeout=20s
                  {{- include "dunlin.stopLevel" . | nindent 18 }}
          {{- end }}
          # /alive answers from the first moment of a start, so a long recovery needs no startup probe.
          livenessProbe:
            httpGet: { path: /alive, port: metrics, scheme: {{ include "dunlin.scheme" . }} }
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: { path: /ready, port: metrics, scheme: {{ include "dunlin.scheme" . }} }
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          {{- /* Kubernetes rejects any change of this template, so the controller grows the claims themselves. */}}
          {{- $size := .Values.storage.size }}
          {{- range dig "spec" "volumeClaimTemplates" list $live }}
          {{- $size = .spec.resources.requests.storage }}
          {{- end }}
          requests: { storage: {{ quote $size }} }
