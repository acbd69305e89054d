{{- /*
The Secrets of the ACL users application and monitoring, and the nodes' ACL file with their hashes. They are hooks, so that
neither "helm uninstall" nor "helm rollback" touches them: a rollback would bring back passwords that the cluster has dropped.
*/}}
{{- define "holdfast.loginSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" .root | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
data:
  {{- range $key, $value := .data }}
  {{ $key }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}

{{- $name := include "holdfast.name" . }}
{{- $ownFile := include "holdfast.has" (list . "acl-file") }}
{{- /* The rights are those that "holdfast init" gives. A node recognizes the file by its first line. */}}
{{- $rights := dict "application" "~* &* +@all -@dangerous +info +role +keys +sort +sort_ro +restore +lastsave +client|no-evict +info|own-clients +info|parameters" "monitoring" "+info" }}
{{- $file := "# The Helm chart writes this file.\n" }}
{{- range $user, $rules := $rights }}
  {{- $login := get ($.Values.logins | default dict) $user | default dict }}
  {{- $hash := $login.sha256 }}
  {{- if and $ownFile (not $login.secret) }}
    {{- fail "acl-file replaces the chart's ACL users, so name the logins of the sidecar and of Prometheus. For each, create a Secret whose keys username and password name a user of your file, and set logins.application.secret and logins.monitoring.secret." }}
  {{- else if $ownFile }}
  {{- else if and $login.secret $hash }}
  {{- else if or $login.secret $hash $.Values.existingSecret }}
    {{- fail (include "holdfast.loginSteps" (dict "root" $ "user" $user)) }}
  {{- else }}
    {{- $secret := include "holdfast.login" (list $ $user) }}
    {{- $kept := lookup "v1" "Secret" $.Release.Namespace $secret }}
    {{- $password := $kept | dig "data" "password" "" | b64dec }}
    {{- if not $kept }}
      {{- $password = randAlphaNum 32 }}
      {{- include "holdfast.loginSecret" (dict "root" $ "name" $secret "data" (dict "username" $user "password" $password)) }}
    {{- else if or (not $password) (ne ($kept | dig "data" "username" "" | b64dec) $user) }}
      {{- fail (printf "the Secret %s exists, and needs the keys password and username, whose value is %s. Add them, or name another Secret in logins.%s." $secret $user $user) }}
    {{- end }}
    {{- $hash = sha256sum $password }}
  {{- end }}
  {{- $file = printf "%suser %s on #%s %s\n" $file $user $hash $rules }}
{{- end }}
{{- if not $ownFile }}
  {{- include "holdfast.loginSecret" (dict "root" . "name" (print $name "-acl") "data" (dict "users.acl" $file)) }}
{{- end }}
