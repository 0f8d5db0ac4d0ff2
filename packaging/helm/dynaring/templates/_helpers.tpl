{{/*
After --reuse-values, the values are those of the earlier chart. So each value that a release has
added is read with its default, as by dig.
*/}}

{{/* The name of the StatefulSet. Its length leaves room for the suffixes of other objects. */}}
{{- define "dynaring.name" -}}
{{- $name := contains "dynaring" .Release.Name | ternary .Release.Name (print .Release.Name "-dynaring") -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* The name of the StatefulSet whose pods found the cluster: in a further site, that of the first. */}}
{{- define "dynaring.founder" -}}
{{- $founder := (.Values.site | default dict).founder | default "self" -}}
{{- eq $founder "self" | ternary (include "dynaring.name" .) $founder -}}
{{- end }}

{{/* The DNS name of the clients' Service. */}}
{{- define "dynaring.host" -}}
{{ include "dynaring.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The DNS name of the headless Service: it resolves to all pods, and is the domain of each. */}}
{{- define "dynaring.podDomain" -}}
{{ include "dynaring.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "dynaring.serviceAccountName" -}}
{{- $created := dig "create" true .Values.serviceAccount -}}
{{ .Values.serviceAccount.name | default ($created | ternary (include "dynaring.name" .) "default") }}
{{- end }}

{{/* The number in a quantity such as 250m or 1Gi, as bytes or cores; 0 if there is none. */}}
{{- define "dynaring.quantity" -}}
{{- $text := . | default "" | toString -}}
{{- $number := regexFind "^[0-9.]+([eE][-+]?[0-9]+)?" $text -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- mulf (float64 $number) (get $units (trimPrefix $number $text) | default 0) -}}
{{- end }}

{{- define "dynaring.releaseLabels" -}}
app.kubernetes.io/name: dynaring
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes' pods, and not the hook's. */}}
{{- define "dynaring.selector" -}}
{{ include "dynaring.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "dynaring.labels" -}}
{{- $own := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service
  "helm.sh/chart" (printf "%s-%s" .Chart.Name (.Chart.Version | replace "+" "_")) -}}
{{- $common := omit (.Values.commonLabels | default dict) "app.kubernetes.io/component" -}}
{{ merge (include "dynaring.releaseLabels" . | fromYaml) $own $common | toYaml }}
{{- end }}

{{/* The ports for clients, as a YAML list. Each has a name, a number, its flag, and whether it is on. */}}
{{- define "dynaring.clientPorts" -}}
{{- $tls := not (empty .Values.tls.clients.existingSecret) -}}
{{- $plain := or (not $tls) .Values.tls.clients.keepPlainPorts -}}
{{- $view := .Values.clusterView.enabled -}}
{{- $sentinel := .Values.sentinel.enabled -}}
- {name: redis, port: 6379, flag: addr, open: {{ $plain }}}
- {name: cluster, port: 9379, flag: cluster-addr, open: {{ and $plain $view }}}
- {name: sentinel, port: 26379, flag: sentinel-addr, open: {{ and $plain $sentinel }}}
- {name: tls-redis, port: 6380, flag: tls-addr, open: {{ $tls }}}
- {name: tls-cluster, port: 9380, flag: tls-cluster-addr, open: {{ and $tls $view }}}
- {name: tls-sentinel, port: 26380, flag: tls-sentinel-addr, open: {{ and $tls $sentinel }}}
{{- end }}

{{/* The replica ports, likewise. Those that Sentinels list are the defaults, and so need no flag. */}}
{{- define "dynaring.replicaPorts" -}}
{{- range include "dynaring.clientPorts" . | fromYamlArray }}
{{- if and .open (hasSuffix "redis" .name) $.Values.sentinel.enabled }}
- {name: {{ replace "redis" "replica" .name }}, port: {{ add (int .port) 12000 }}}
{{- else if and .open (hasSuffix "cluster" .name) $.Values.clusterView.replicaPorts }}
- {name: {{ .name }}-r1, port: {{ add (int .port) 10000 }}}
- {name: {{ .name }}-r2, port: {{ add (int .port) 11000 }}}
{{- end }}
{{- end }}
{{- end }}

{{/* The environment by which `dynaring cluster` reaches .host and logs in; .root is the chart. */}}
{{- define "dynaring.operatorEnv" -}}
{{- $values := .root.Values -}}
- name: DYNARING_A
  value: {{ .host }}:{{ empty $values.tls.clients.existingSecret | ternary 6379 6380 }}
- name: DYNARING_USER
  value: {{ $values.auth.operator.user | quote }}
- name: DYNARING_PASS
  valueFrom:
    secretKeyRef:
      name: {{ include "dynaring.secretName" .root | quote }}
      key: {{ include "dynaring.passwordKey" (list .root $values.auth.operator.passwordKey) }}
      optional: true
{{- if $values.tls.clients.existingSecret }}
- name: DYNARING_SNI
  value: {{ include "dynaring.host" .root }}
- name: DYNARING_CACERT
  value: /etc/dynaring/tls-clients/ca.crt
{{- if eq $values.tls.clients.authClients "yes" }}
- name: DYNARING_CERT
  value: /etc/dynaring/tls-clients/tls.crt
- name: DYNARING_KEY
  value: /etc/dynaring/tls-clients/tls.key
{{- end }}
{{- end }}
{{- end }}

{{/* What the pods of the nodes and of the hook have in common. */}}
{{- define "dynaring.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- include "dynaring.securityContext" .Values.podSecurityContext | nindent 2 }}
{{- $pullSecrets := list }}
{{- range concat (.Values.image.pullSecrets | default list) ((.Values.global | default dict).imagePullSecrets | default list) }}
{{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with uniq $pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* A security context. Other charts give it a key `enabled`, which Kubernetes does not know. */}}
{{- define "dynaring.securityContext" -}}
{{- $context := . | default dict -}}
{{- dig "enabled" true $context | ternary (omit $context "enabled") dict | toYaml -}}
{{- end }}
