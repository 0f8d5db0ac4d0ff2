{{- $name := include "dynaring.name" . }}
{{- $args := list "cluster" "scale-down" $name (print "--replicas=" (int .Values.replicas)) "--yes" }}
{{- /*
An upgrade that deletes no pod must be able to mend a cluster that is down. After kubectl scale, there
are more pods than the ConfigMap says.
*/}}
{{- $live := include "dynaring.live" . | fromJson | dig "spec" "replicas" 0 }}
{{- $noted := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-size") | dig "data" "replicas" 0 }}
{{- if le (int $live) (max (int $noted) (int .Values.replicas)) }}
{{- $args = append $args "--skip-unreachable" }}
{{- end }}
{{- $size := dict "configMapKeyRef" (dict "name" (print $name "-size") "key" "replicas" "optional" true) }}
{{- $env := list (dict "name" "DYNARING_CURRENT_REPLICAS" "valueFrom" $size) -}}
# Makes the nodes leave whose pods the upgrade is about to delete, and waits until their data has
# moved. Nothing else in the chart makes a node leave.
#
# It is part of every revision, because a rollback runs the hooks of the revision that it returns to.
{{ include "dynaring.hook" (dict "root" . "name" "scale-down" "events" "pre-upgrade,pre-rollback" "weight" 0 "retries" 1 "args" $args "env" $env) }}
