{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "holdfast.name" . }}
{{- $secret := .Values.serviceMonitor.secret | default (include "holdfast.secret" .) | quote -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  endpoints:
    - port: http # only the headless Service has it
      interval: {{ quote .Values.serviceMonitor.interval }}
      basicAuth:
        username: {name: {{ $secret }}, key: username}
        password: {name: {{ $secret }}, key: password}
      {{- with .Values.tls.secret }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
      {{- end }}
      relabelings: # the alerts want one job per cluster, and a pod's address changes
        - {action: replace, targetLabel: job, replacement: {{ include "holdfast.job" . }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
