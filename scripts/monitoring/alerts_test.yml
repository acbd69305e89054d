# promtool test rules alerts_test.yml
#
# Each fault begins after 10 minutes. Series that stay constant are neighbours which must not alert.
rule_files: [alerts.yml]
tests:
  - name: NoLeader
    interval: 1m
    input_series:
      - {series: 'holdfast_has_leader{job="holdfast", instance="a"}', values: '1x10 0x20'}
      - {series: 'holdfast_has_leader{job="holdfast", instance="b"}', values: '1x10 0x20'}
    alert_rule_test:
      - {alertname: HoldfastNoLeader, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "holdfast has no leader, so commands fail.", runbook: "docs/operate/failures.md#failures"}

  - name: NodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="holdfast", instance="a"}', values: '1x10 0x20'}
      - {series: 'up{job="holdfast", instance="b"}', values: '1x30'}
      - {series: 'up{job="holdfast-agent", instance="c"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastNodeDown, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: warning}
            exp_annotations: {summary: "Node a cannot be scraped.", runbook: "docs/operate/failures.md#failures"}

  - name: MemberUnreachable
    interval: 1m
    input_series:
      - {series: 'holdfast_peer_reachable{job="holdfast", instance="a", peer="c"}', values: '1x10 0x20'}
      - {series: 'holdfast_peer_reachable{job="holdfast", instance="b", peer="c"}', values: '0x30'}
      - {series: 'holdfast_leads{job="holdfast", instance="a"}', values: '1x30'}
      - {series: 'holdfast_leads{job="holdfast", instance="b"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastMemberUnreachable, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemberUnreachable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, peer: c, severity: warning}
            exp_annotations: {summary: "The leader has no link to c.", runbook: "docs/operate/membership.md#changing-the-members"}

  - name: NoFailureTolerance
    interval: 1m
    input_series:
      - {series: 'holdfast_failures_tolerated{job="holdfast", instance="a"}', values: '1x10 0x20'}
      - {series: 'holdfast_voters{job="holdfast", instance="a"}', values: '3x30'}
      - {series: 'holdfast_leads{job="holdfast", instance="a"}', values: '1x30'}
      - {series: 'holdfast_failures_tolerated{job="holdfast-single", instance="s"}', values: '0x30'}
      - {series: 'holdfast_voters{job="holdfast-single", instance="s"}', values: '1x30'}
      - {series: 'holdfast_leads{job="holdfast-single", instance="s"}', values: '1x30'}
    alert_rule_test:
      - {alertname: HoldfastNoFailureTolerance, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNoFailureTolerance
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "One more failure stops holdfast.", runbook: "docs/operate/membership.md#changing-the-members"}

  - name: ElectionChurn
    interval: 1m
    input_series:
      - {series: 'holdfast_elections_total{job="holdfast", instance="a", cause="silence"}', values: '0x10 1+1x19'}
      - {series: 'holdfast_elections_total{job="holdfast", instance="a", cause="transfer"}', values: '0+1x30'}
    alert_rule_test:
      - {alertname: HoldfastElectionChurn, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastElectionChurn
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: warning}
            exp_annotations: {summary: "holdfast keeps losing its leader.", runbook: "docs/operate/monitor.md#elections"}

  - name: NodeLagging
    interval: 1m
    input_series:
      - {series: 'holdfast_applied_index{job="holdfast", instance="a"}', values: '0+1000x10 10000x19'}
      - {series: 'holdfast_applied_index{job="holdfast", instance="b"}', values: '500+1000x30'}
    alert_rule_test:
      - {alertname: HoldfastNodeLagging, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNodeLagging
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: warning}
            exp_annotations: {summary: "Node a is over a minute behind.", runbook: "docs/operate/storage.md#slow-and-failing-disks"}

  - name: MemoryNearlyFull
    interval: 1m
    input_series:
      - {series: 'holdfast_dataset_bytes{job="holdfast", instance="a"}', values: '50x10 85x20'}
      - {series: 'holdfast_maxmemory_bytes{job="holdfast", instance="a"}', values: '100x30'}
      - {series: 'holdfast_eviction_enabled{job="holdfast", instance="a"}', values: '0x30'}
      - {series: 'holdfast_dataset_bytes{job="holdfast-cache", instance="s"}', values: '95x30'}
      - {series: 'holdfast_maxmemory_bytes{job="holdfast-cache", instance="s"}', values: '100x30'}
      - {series: 'holdfast_eviction_enabled{job="holdfast-cache", instance="s"}', values: '1x30'}
    alert_rule_test:
      - {alertname: HoldfastMemoryNearlyFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemoryNearlyFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: warning}
            exp_annotations: {summary: "holdfast uses over 80 % of maxmemory.", runbook: "docs/operate/memory.md#at-the-limit"}

  - name: MemoryFull
    interval: 1m
    input_series:
      - {series: 'holdfast_dataset_bytes{job="holdfast", instance="a"}', values: '90x10 100x20'}
      - {series: 'holdfast_maxmemory_bytes{job="holdfast", instance="a"}', values: '100x30'}
      - {series: 'holdfast_dataset_bytes{job="holdfast-cache", instance="s"}', values: '100x30'}
      - {series: 'holdfast_maxmemory_bytes{job="holdfast-cache", instance="s"}', values: '100x30'}
      - {series: 'holdfast_evicted_keys_total{job="holdfast-cache", instance="s"}', values: '0+9x30'}
      - {series: 'holdfast_dataset_bytes{job="holdfast-unlimited", instance="s"}', values: '100x30'}
      - {series: 'holdfast_maxmemory_bytes{job="holdfast-unlimited", instance="s"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastMemoryFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemoryFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "holdfast is at maxmemory and evicts nothing, so writes fail.", runbook: "docs/operate/memory.md#at-the-limit"}

  - name: DiskNearlyFull
    interval: 1m
    input_series:
      - {series: 'holdfast_disk_free_bytes{job="holdfast", instance="a"}', values: '20x10 5x20'}
      - {series: 'holdfast_disk_size_bytes{job="holdfast", instance="a"}', values: '100x30'}
    alert_rule_test:
      - {alertname: HoldfastDiskNearlyFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiskNearlyFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: warning}
            exp_annotations: {summary: "The disk of a is over 90 % full.", runbook: "docs/operate/storage.md#full-disks"}

  - name: DiskUnfit
    interval: 1m
    input_series:
      - {series: 'holdfast_disk_fit{job="holdfast", instance="a"}', values: '1x10 0x20'}
    alert_rule_test:
      - {alertname: HoldfastDiskUnfit, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiskUnfit
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: critical}
            exp_annotations: {summary: "The disk of a is full, stalled or gone.", runbook: "docs/operate/storage.md#slow-and-failing-disks"}

  - name: SnapshotFailing
    interval: 1m
    input_series:
      - {series: 'holdfast_snapshot_failed{job="holdfast", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSnapshotFailing, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSnapshotFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: warning}
            exp_annotations: {summary: "Node a cannot write a snapshot, so its log grows.", runbook: "docs/operate/storage.md#full-disks"}

  - name: Diverged
    interval: 1m
    input_series:
      - {series: 'holdfast_diverged{job="holdfast", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDiverged, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiverged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, severity: critical}
            exp_annotations: {summary: "The state of a differs from the majority.", runbook: "docs/operate/failures.md#divergence"}

  - name: Disputed
    interval: 1m
    input_series:
      - {series: 'holdfast_disputed{job="holdfast", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDisputed, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDisputed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "No state of holdfast has a majority.", runbook: "docs/operate/failures.md#divergence"}

  - name: ClockSkew
    interval: 1m
    input_series:
      - {series: 'holdfast_clock_skew_seconds{job="holdfast", instance="a", member="c"}', values: '0.1x10 -2x20'}
    alert_rule_test:
      - {alertname: HoldfastClockSkew, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastClockSkew
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, member: c, severity: warning}
            exp_annotations: {summary: "The clock of c is off by over 0.5 s.", runbook: "docs/internals/clock.md#one-clock-is-wrong"}

  - name: LogClockAhead
    interval: 1m
    input_series:
      - {series: 'holdfast_clock_log_ahead_seconds{job="holdfast", instance="a"}', values: '0x10 3600x20'}
    alert_rule_test:
      - {alertname: HoldfastLogClockAhead, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastLogClockAhead
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "The log of holdfast is ahead of the clocks, so nothing expires.", runbook: "docs/internals/clock.md#most-clocks-were-ahead"}

  - name: CertificateExpiring
    interval: 1m
    input_series:
      - {series: 'holdfast_certificate_expiry_timestamp_seconds{job="holdfast", instance="a", use="peers"}', values: '1210500x30'}
    alert_rule_test:
      - {alertname: HoldfastCertificateExpiring, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, use: peers, severity: warning}
            exp_annotations: {summary: "The certificate of a for peers expires within 14 days.", runbook: "docs/operate/security.md#certificate-rotation"}

  - name: CertificateAboutToExpire
    interval: 1m
    input_series:
      - {series: 'holdfast_certificate_expiry_timestamp_seconds{job="holdfast", instance="a", use="clients"}', values: '87300x30'}
    alert_rule_test:
      - {alertname: HoldfastCertificateAboutToExpire, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCertificateAboutToExpire
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, instance: a, use: clients, severity: critical}
            exp_annotations: {summary: "The certificate of a for clients has less than a day left.", runbook: "docs/operate/security.md#certificate-rotation"}

  - name: AgentDown
    interval: 1m
    input_series:
      - {series: 'up{job="holdfast-agent", instance="a"}', values: '1x10 0x20'}
      - {series: 'up{job="holdfast", instance="b"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastAgentDown, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, instance: a, severity: critical}
            exp_annotations: {summary: "Agent a is down, or no node confirms the password of the scrape.", runbook: "docs/operate/agents.md#troubleshooting"}

  - name: AgentWithoutNode
    interval: 1m
    input_series:
      - {series: 'holdfast_agent_has_node{job="holdfast-agent", instance="a"}', values: '1x10 0x20'}
    alert_rule_test:
      - {alertname: HoldfastAgentWithoutNode, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentWithoutNode
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, instance: a, severity: critical}
            exp_annotations: {summary: "Agent a reaches no node.", runbook: "docs/operate/agents.md#troubleshooting"}

  - name: AgentNotReady
    interval: 1m
    input_series:
      - {series: 'holdfast_agent_ready{job="holdfast-agent", instance="a"}', values: '1x10 0x20'}
      - {series: 'holdfast_agent_has_node{job="holdfast-agent", instance="a"}', values: '1x30'}
      - {series: 'holdfast_agent_ready{job="holdfast-agent", instance="b"}', values: '0x30'}
      - {series: 'holdfast_agent_has_node{job="holdfast-agent", instance="b"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastAgentNotReady, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentNotReady
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, instance: a, severity: critical}
            exp_annotations: {summary: "Agent a reaches a node, but cannot serve. Its /readyz and its log say why.", runbook: "docs/operate/agents.md#troubleshooting"}

  - name: AgentPasswordRefused
    interval: 1m
    input_series:
      - {series: 'holdfast_agent_password_refused{job="holdfast-agent", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastAgentPasswordRefused, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentPasswordRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, instance: a, severity: warning}
            exp_annotations: {summary: "The nodes refuse the password of agent a. It will not serve after a restart.", runbook: "docs/operate/agents.md#passwords"}

  - name: SessionsUnreadable
    interval: 1m
    input_series:
      - {series: 'holdfast_sessions_unreadable{job="holdfast", instance="a"}', values: '0x10 4x20'}
    alert_rule_test:
      - {alertname: HoldfastSessionsUnreadable, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSessionsUnreadable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: warning}
            exp_annotations: {summary: "holdfast has sessions that a revoke by user can miss.", runbook: "docs/guide/policies.md#sessions"}

  - name: CommandPanicked
    interval: 1m
    input_series:
      - {series: 'holdfast_command_panics_total{job="holdfast", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastCommandPanicked, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCommandPanicked
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: warning}
            exp_annotations: {summary: "A command of holdfast was rolled back after a panic.", runbook: "docs/operate/monitor.md#alerts"}

  - name: BackupFailed
    interval: 1m
    input_series:
      - {series: 'holdfast_backup_failed{job="holdfast", instance="a"}', values: '0x5 1 1 0x5 1x20'}
    alert_rule_test:
      - {alertname: HoldfastBackupFailed, eval_time: 7m, exp_alerts: []}
      - alertname: HoldfastBackupFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: warning}
            exp_annotations: {summary: "The scheduled backups of holdfast fail.", runbook: "docs/operate/backup.md#failures"}

  - name: BackupOverdue
    interval: 1m
    input_series:
      - {series: 'holdfast_backup_interval_seconds{job="holdfast", instance="a"}', values: '600x70'}
      - {series: 'holdfast_backup_last_success_timestamp_seconds{job="holdfast", instance="a"}', values: '0x9 600x9 1200x9 1800x40'}
      - {series: 'holdfast_backup_last_success_timestamp_seconds{job="holdfast", instance="b"}', values: '0x70'}
    alert_rule_test:
      - {alertname: HoldfastBackupOverdue, eval_time: 45m, exp_alerts: []}
      - alertname: HoldfastBackupOverdue
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: holdfast, severity: critical}
            exp_annotations: {summary: "holdfast has no recent verified backup.", runbook: "docs/operate/backup.md#failures"}
