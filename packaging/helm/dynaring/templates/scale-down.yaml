{{- $name := include "dynaring.name" . }}
{{- $args := list "cluster" "scale-down" $name (print "--replicas=" (int .Values.replicas)) }}
{{- /*
An upgrade that deletes no pod must be able to mend a cluster that is down. After kubectl scale, there
are more pods than the ConfigMap says.
*/}}
{{- $live := include "dynaring.live" . | fromJson | dig "spec" "replicas" 0 }}
{{- $noted := include "dynaring.notedReplicas" . }}
{{- if le (int $live) (max (int $noted) (int .Values.replicas)) }}
{{- $args = append $args "--skip-unreachable" }}
{{- end }}
{{- $size := dict "configMapKeyRef" (dict "name" (print $name "-size") "key" "replicas" "optional" true) }}
{{- $env := list (dict "name" "DYNARING_CURRENT_REPLICAS" "valueFrom" $size) -}}
# Makes the nodes leave whose pods the upgrade is about to delete, and waits until their data has
# moved. Nothing else in the chart makes a node leave.
{{ include "dynaring.hook" (dict "root" . "name" "scale-down" "events" "pre-upgrade" "weight" 0 "retries" 1 "args" (append $args "--yes") "env" $env) }}
---
# Refuses a rollback to this revision if that would delete the pods of members. Nobody can confirm a
# rollback, and Kubernetes may still refuse its StatefulSet when the nodes have left.
{{ include "dynaring.hook" (dict "root" . "name" "rollback" "events" "pre-rollback" "weight" 0 "retries" 0 "args" $args "env" $env) }}
