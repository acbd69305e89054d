{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 16379}]
      from:
        - podSelector:
            matchLabels:
              {{- include "holdfast.selector" . | nindent 14 }}
    {{- /* An empty "from" would admit everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 6379}, {port: 8080}]
      from: {{ toJson . }}
    {{- end }}
    {{- with and .Values.serviceMonitor.enabled .Values.networkPolicy.scrapers }}
    - ports: [{port: 8080}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
