{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "holdfast.name" . }}
{{- $secret := .Values.serviceMonitor.secret | default (include "holdfast.login" (list . "monitoring")) | quote -}}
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
      scheme: https
      {{- with .Values.tls.secret }}
      tlsConfig:
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
      {{- else }}
      tlsConfig: {insecureSkipVerify: true} # each node makes its own certificate
      {{- end }}
      relabelings:
        {{- if not .Values.tls.secret }}
        # During the upgrade from 0.6, the pods that still run it have no TLS.
        - {action: replace, targetLabel: __scheme__, replacement: http, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_version], regex: '0\.6\..*'}
        {{- end }}
        # The alerts want one job per cluster, and a pod's address changes.
        - {action: replace, targetLabel: job, replacement: {{ include "holdfast.job" . }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
