{{- if not .Values.existingSecret }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace (include "holdfast.name" .) | dig "data" dict -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep # as the volumes are
data:
  username: {{ b64enc "default" }}
  password: {{ $kept.password | default (randAlphaNum 32 | b64enc) | quote }}
  secret: {{ $kept.secret | default (randAlphaNum 43 | b64enc) | quote }}
{{- end }}
