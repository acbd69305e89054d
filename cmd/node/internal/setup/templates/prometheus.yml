# Copy /usr/share/holdfast/alerts.yml next to this file. Its rules select by these job names.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: holdfast
    scheme: https
    tls_config: {ca_file: ca.crt}
    basic_auth: {username: monitoring, password_file: monitoring.password}
    static_configs:
      - targets:
{{- range .Hosts}}
          - "{{.HTTP}}"
{{- end}}
  - job_name: holdfast-agent
    basic_auth: {username: monitoring, password_file: monitoring.password}
    static_configs:
      - targets: [] # Add "HOST:8081" for each application host.
