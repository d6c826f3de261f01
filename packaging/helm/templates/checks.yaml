{{- $name := include "dunlin.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (printf "%s cannot name the pods: choose a release name that makes it at most 40 letters, digits and dashes, the first a letter" $name) }}
{{- end }}
{{- if lt (int .Values.replicas) (int .Values.replicationFactor) }}
{{- fail (printf "replicas=%v cannot hold replicationFactor=%v copies of each key: raise replicas or, at the first install, lower replicationFactor" .Values.replicas .Values.replicationFactor) }}
{{- end }}
{{- if and .Values.join (not .Values.region) }}
{{- fail "join adds a region to a cluster: set region too" }}
{{- end }}
{{- if and (eq .Values.tls.required "nodes") (not .Values.tls.secret) }}
{{- fail "tls.required=nodes needs a certificate: set tls.secret" }}
{{- end }}
{{- range .Values.join }}
{{- if regexMatch (printf "^%s-[0-9]+(\\.|$)" $name) . }}
{{- fail (printf "join names %s, and this release's nodes would have the same ids: choose another release name" .) }}
{{- end }}
{{- end }}
{{- if dig "storage" "expect_data" false .Values.settings }}
{{- fail "expect_data would keep new pods from starting, and a pod without data never founds a cluster: remove it" }}
{{- end }}

{{- if .Release.IsInstall }}
{{- if and .Values.found .Values.join }}
{{- fail "found makes a new cluster, and join enters a running one: set one of them" }}
{{- end }}
{{- $kept := include "dunlin.keptVolumes" . }}
{{- /* `helm template` does not. */}}
{{- $seesCluster := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
{{- if and $kept .Values.found (not (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-founded"))) }}
{{- fail (printf "found=true, but an earlier install has left the volumes %s, and no record of a working cluster. If its pods never became ready, run `kubectl -n %s delete pvc %s` and repeat this command. If the volumes hold a cluster's data, install without found" $kept .Release.Namespace (replace "," "" $kept)) }}
{{- else if and $seesCluster (not (or $kept .Values.found .Values.join)) }}
{{- fail "there are no volumes of an earlier install: set found=true for a new cluster, or join for a further region" }}
{{- end }}
{{- end }}
