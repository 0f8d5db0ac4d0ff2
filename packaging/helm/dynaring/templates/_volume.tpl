{{/* The template of each pod's claim. */}}
{{- define "dynaring.claim" -}}
{{- $values := .Values.persistence -}}
{{- $global := .Values.global | default dict -}}
{{- $class := $values.storageClass | default $global.storageClass | default $global.defaultStorageClass -}}
{{- range include "dynaring.live" . | fromJson | dig "spec" "volumeClaimTemplates" list -}}
  {{- /* Earlier charts ignored `global`, and Kubernetes lets no upgrade change the class. */ -}}
  {{- $class = $values.storageClass | default .spec.storageClassName | default (hasKey .spec "storageClassName" | ternary "-" "") -}}
  {{- if ne (include "dynaring.quantity" .spec.resources.requests.storage) (include "dynaring.quantity" $values.size) -}}
    {{- fail (printf "Kubernetes lets no upgrade change persistence.size, which is %s. Grow each claim, run `kubectl -n %s delete statefulset %s --cascade=orphan`, which stops no pod, and repeat the upgrade" .spec.resources.requests.storage $.Release.Namespace (include "dynaring.name" $)) -}}
  {{- end -}}
{{- end -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  {{- with $values.labels }}
  labels: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $class }}
  storageClassName: {{ eq . "-" | ternary "" . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ $values.size | quote }}
{{- end }}

{{/* The size to which the first pod's claim has been grown beyond persistence.size; empty if it has not. */}}
{{- define "dynaring.grownSize" -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" (include "dynaring.name" .)) -}}
{{- $size := dig "spec" "resources" "requests" "storage" "" $claim -}}
{{- if gt (include "dynaring.quantity" $size | float64) (include "dynaring.quantity" .Values.persistence.size | float64) }}{{ $size }}{{ end -}}
{{- end }}

{{- define "dynaring.checkVolumes" -}}
{{- $retention := .Values.persistentVolumeClaimRetentionPolicy | default dict -}}
{{- $hasClaims := include "dynaring.live" . | fromJson | dig "spec" "volumeClaimTemplates" list -}}
{{- if and $hasClaims (not (dig "enabled" true .Values.persistence)) -}}
  {{- fail "with persistence.enabled=false the pods would leave their volumes, and the data in them: install a new release instead" -}}
{{- else if eq (dig "whenScaled" "" $retention) "Delete" -}}
  {{- fail "with persistentVolumeClaimRetentionPolicy.whenScaled=Delete, one `kubectl scale` would delete data that have no other copy: delete the claims yourself after a scale-down" -}}
{{- else if and (eq (dig "whenDeleted" "" $retention) "Delete") (not $retention.enabled) -}}
  {{- fail "persistentVolumeClaimRetentionPolicy.whenDeleted=Delete needs persistentVolumeClaimRetentionPolicy.enabled=true" -}}
{{- end -}}
{{- end }}
