{{/* A StatefulSet's name may have 52 characters. */}}
{{- define "holdfast.name" -}}
{{- contains "holdfast" .Release.Name | ternary .Release.Name (print .Release.Name "-holdfast") | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* The name of the headless Service, below which each pod has its own. */}}
{{- define "holdfast.domain" -}}
{{ include "holdfast.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The Prometheus job of the nodes. */}}
{{- define "holdfast.job" -}}
holdfast/{{ .Release.Namespace }}/{{ include "holdfast.name" . }}-nodes
{{- end }}

{{- define "holdfast.secret" -}}
{{ .Values.existingSecret | default (include "holdfast.name" .) }}
{{- end }}

{{/* The Secret with the keys username and password of a login. The arguments are the root and the login's name. */}}
{{- define "holdfast.login" -}}
{{- $root := first . }}
{{- $root.Values.logins | default dict | dig (last .) "secret" "" | default (printf "%s-%s" (include "holdfast.name" $root) (last .)) }}
{{- end }}

{{/* What to do if the chart may not generate a login. */}}
{{- define "holdfast.loginSteps" -}}
{{- $secret := include "holdfast.login" (list .root .user) -}}
logins.{{ .user }} needs secret and sha256, because the chart generates no password if either of them or existingSecret is set. Run these commands, and add the value that they print:
  password=$(openssl rand -hex 16)
  kubectl --namespace {{ .root.Release.Namespace }} create secret generic {{ $secret }} --from-literal=username={{ .user }} --from-literal=password=$password &&
  echo "logins.{{ .user }}.secret={{ $secret }},logins.{{ .user }}.sha256=$(printf %s $password | openssl dgst -sha256 -r | cut -c 1-64)"
{{- end }}

{{/* "yes" if the operator gives the nodes a flag through settings or extraEnv. The arguments are the root and the flag's name. */}}
{{- define "holdfast.has" -}}
{{- $values := (first .).Values }}
{{- $variable := print "HOLDFAST_" (last . | upper | replace "-" "_") }}
{{- if get ($values.settings | default dict) (last .) }}yes{{ end }}
{{- range $values.extraEnv }}{{ if eq .name $variable }}yes{{ end }}{{ end }}
{{- end }}

{{- define "holdfast.image" -}}
{{- if regexMatch `^0\.[0-6]\.\d` (.Values.image.tag | default "") }}
  {{- fail (printf "image.tag %s: this chart needs an image of 0.7.0 or later. Unset image.tag, or go back with helm rollback." .Values.image.tag) }}
{{- end -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "holdfast.metadata" -}}
name: {{ include "holdfast.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "holdfast.labels" . | nindent 2 }}
{{- end }}

{{/*
The uid and gid of all containers and volumes, or nothing on OpenShift, which assigns ids from the namespace's range and
refuses others. With --reuse-values, a release of an earlier chart lacks the value openShift, which then means auto.
*/}}
{{- define "holdfast.id" -}}
{{- $openShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- if kindIs "bool" .Values.openShift }}{{ $openShift = .Values.openShift }}{{ end }}
{{- if not $openShift }}65532{{ end }}
{{- end }}

{{/* The part of a container's security context that every policy accepts. */}}
{{- define "holdfast.unprivileged" -}}
readOnlyRootFilesystem: true
allowPrivilegeEscalation: false
capabilities: {drop: [ALL]}
{{- end }}

{{/*
The ids repeat the image's user, because a sidecar would otherwise inherit those of its pod, which may be root's. On OpenShift, the
seccomp profile keeps the nodes from the constraint anyuid, which has priority over restricted-v2 but assigns no fsGroup.
*/}}
{{- define "holdfast.securityContext" -}}
runAsNonRoot: true
{{- with include "holdfast.id" . }}
runAsUser: {{ . }}
runAsGroup: {{ . }}
{{- end }}
{{ include "holdfast.unprivileged" . }}
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/*
On OpenShift, the sidecar takes its user and seccomp profile from its pod and that pod's constraint, even if the nodes keep their ids.
anyuid, nonroot and restricted refuse any profile, and with runAsNonRoot the sidecar would not start in a pod that runs as root.
*/}}
{{- define "holdfast.sidecarSecurityContext" -}}
{{- $openShift := or (.Capabilities.APIVersions.Has "security.openshift.io/v1") (not (include "holdfast.id" .)) }}
{{- include (ternary "holdfast.unprivileged" "holdfast.securityContext" $openShift) . }}
{{- end }}

{{- define "holdfast.backupKeySteps" -}}
{{- $secret := print (include "holdfast.name" .) "-backup-key" -}}
backups contain every session, so backup.to needs a key. Run these commands, keep a copy of backup.key elsewhere, and set backup.keySecret={{ $secret }}. For unencrypted backups, set backup.keySecret=none.
  holdfast backups keygen backup.key
  kubectl --namespace {{ .Release.Namespace }} create secret generic {{ $secret }} --from-file=key=backup.key
{{- end }}

{{/* The flags of a node as a JSON object. Nothing here may depend on replicas, or scaling would also restart every node. */}}
{{- define "holdfast.settings" -}}
{{- $domain := include "holdfast.domain" . }}
{{- $s := dict "id" "$(POD_NAME)" "dir" "/data" "listen" ":6379" "http" ":8080" "join" $domain "stateful-set" true "secret-file" "/secret/secret" }}
{{- if .Values.tls.secret }}
  {{- $s = merge $s (dict "tls-cert" "/tls/tls.crt" "tls-key" "/tls/tls.key" "announce" (printf "$(POD_NAME).%s:6379" $domain)) }}
  {{- if not .Values.tls.allowPlaintext }}{{ $s = set $s "tls-listen" ":6379" }}{{ end }}
{{- end }}
{{- if not (include "holdfast.has" (list . "acl-file")) }}{{ $s = set $s "acl-file" "/acl/users.acl" }}{{ end }}
{{- with .Values.backup }}
  {{- if .to }}{{ $s = merge $s (dict "backup-to" .to "backup-every" .every "backup-keep" .keep) }}{{ end }}
  {{- if .logEvery }}{{ $s = set $s "backup-log-every" .logEvery }}{{ end }}
  {{- $writes := or .to (include "holdfast.has" (list $ "backup-to")) }}
  {{- if and .keySecret (ne .keySecret "none") }}
    {{- $s = set $s "backup-key-file" "/backup-key/key" }}
  {{- else if and $writes .keySecret }}
    {{- $s = set $s "backup-key-file" "none" }}
  {{- else if and $writes (not (include "holdfast.has" (list $ "backup-key-file"))) }}
    {{- fail (include "holdfast.backupKeySteps" $) }}
  {{- end }}
  {{- range $name := list "endpoint" "region" "addressing" "iam" "sse" }}
    {{- with get $.Values.backup.s3 $name }}{{ $s = set $s (print "backup-s3-" $name) . }}{{ end }}
  {{- end }}
  {{- with .s3.sseKmsKeyId }}{{ $s = set $s "backup-s3-sse-kms-key-id" . }}{{ end }}
{{- end }}
{{- with .Values.restore }}
  {{- if .from }}{{ $s = set (set $s "restore-from" .from) "restore-sessions" (ternary "yes" "no" .sessions) }}{{ end }}
  {{- if .until }}{{ $s = set $s "restore-until" .until }}{{ end }}
{{- end }}
{{- range $name, $value := .Values.settings }}
  {{- if or (hasKey $s $name) (has $name (list "requirepass" "secret" "bus" "bootstrap-expect")) }}
    {{- fail (printf "settings.%s: the chart sets this flag itself" $name) }}
  {{- end }}
  {{- $s = set $s $name $value }}
{{- end }}
{{- toJson $s }}
{{- end }}
