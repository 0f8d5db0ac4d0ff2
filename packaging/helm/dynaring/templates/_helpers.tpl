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

{{- define "dynaring.secretName" -}}
{{ .Values.auth.existingSecret | default (include "dynaring.name" .) }}
{{- end }}

{{- define "dynaring.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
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
{{ include "dynaring.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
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
      key: {{ $values.auth.operator.passwordKey | quote }}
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
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
