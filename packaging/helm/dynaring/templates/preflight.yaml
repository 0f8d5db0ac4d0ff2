{{- if not .Values.skipPreflight }}
{{- $args := list "cluster" "preflight" "--wait=30s" (print "--replicas=" (int .Values.replicas)) }}
{{- /*
An upgrade must be able to mend a cluster that is down. But while only some pods are ready, a hook
that reaches none of them, as when the upgrade turns TLS on, must not let it pass.
*/}}
{{- $live := include "dynaring.live" . | fromJson }}
{{- $ready := dig "status" "readyReplicas" 0 $live | int }}
{{- if or (eq $ready 0) (ge $ready (dig "spec" "replicas" 0 $live | int)) }}
{{- $args = append $args "--skip-unreachable" }}
{{- end }}
# Refuses an upgrade while a member is down. The StatefulSet controller would restart the highest pod
# all the same, and consults no disruption budget.
#
# A rollback is not checked for that: it is the way back from a pod that does not start, and takes no values.
{{ include "dynaring.hook" (dict "root" . "name" "preflight" "events" "pre-upgrade" "weight" -1 "retries" 0 "args" $args) }}
{{- end }}
