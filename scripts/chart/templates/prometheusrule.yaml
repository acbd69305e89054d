{{- if .Values.alerts.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
    {{- with .Values.alerts.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "alerts.yml" | required "the chart lacks alerts.yml" | nindent 2 }}
    {{- if int .Values.replicas }}
    # Without pods there are no targets, so none of the rules above fires.
    - name: holdfast-release
      rules:
        - alert: HoldfastAbsent
          {{- if .Values.serviceMonitor.enabled }}
          expr: absent(up{job="{{ include "holdfast.job" . }}"})
          {{- else }}
          expr: absent(up{job=~"holdfast.*", job!~".*-agent"})
          {{- end }}
          for: 5m
          labels: {severity: critical, namespace: {{ .Release.Namespace | quote }}}
          annotations:
            summary: "Prometheus finds no node of {{ .Release.Namespace }}/{{ include "holdfast.name" . }}."
            runbook: docs/operate/kubernetes.md#failures
    {{- end }}
{{- end }}
