# Prometheus alert rules for Holdfast: see docs/operate/monitor.md.
#
# Each cluster is one job whose name begins with "holdfast"; its agents are that name followed by "-agent".
# A runbook is a path in Holdfast's repository.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: max by (job) (holdfast_has_leader) == 0 or max by (job) (up{job=~"holdfast.*", job!~".*-agent"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader, so commands fail."
          runbook: docs/operate/failures.md#failures

      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*", job!~".*-agent"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} cannot be scraped."
          runbook: docs/operate/failures.md#failures

      - alert: HoldfastMemberUnreachable
        expr: holdfast_peer_reachable == 0 and on (job, instance) holdfast_leads == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader has no link to {{ $labels.peer }}."
          runbook: docs/operate/membership.md#changing-the-members

      - alert: HoldfastNoFailureTolerance
        expr: max by (job) (holdfast_failures_tolerated < 1 and holdfast_voters > 1 and on (job, instance) holdfast_leads == 1)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "One more failure stops {{ $labels.job }}."
          runbook: docs/operate/membership.md#changing-the-members

      - alert: HoldfastElectionChurn
        expr: sum by (job) (increase(holdfast_elections_total{cause!~"start|transfer"}[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps losing its leader."
          runbook: docs/operate/monitor.md#elections

      - alert: HoldfastNodeLagging
        expr: holdfast_applied_index < on (job) group_left max by (job) (holdfast_applied_index offset 1m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} is over a minute behind."
          runbook: docs/operate/storage.md#slow-and-failing-disks

      - alert: HoldfastMemoryNearlyFull
        expr: max by (job) (holdfast_dataset_bytes / (holdfast_maxmemory_bytes > 0) > 0.8 and holdfast_eviction_enabled == 0 unless increase(holdfast_evicted_keys_total[10m]) > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} uses over 80 % of maxmemory."
          runbook: docs/operate/memory.md#at-the-limit

      - alert: HoldfastMemoryFull
        expr: max by (job) (holdfast_dataset_bytes / (holdfast_maxmemory_bytes > 0) > 0.98 unless increase(holdfast_evicted_keys_total[10m]) > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} is at maxmemory and evicts nothing, so writes fail."
          runbook: docs/operate/memory.md#at-the-limit

      - alert: HoldfastDiskNearlyFull
        expr: holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 90 % full."
          runbook: docs/operate/storage.md#full-disks

      - alert: HoldfastDiskUnfit
        expr: holdfast_disk_fit == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, stalled or gone."
          runbook: docs/operate/storage.md#slow-and-failing-disks

      - alert: HoldfastSnapshotFailing
        expr: holdfast_snapshot_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} cannot write a snapshot, so its log grows."
          runbook: docs/operate/storage.md#full-disks

      - alert: HoldfastDiverged
        expr: holdfast_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from the majority."
          runbook: docs/operate/failures.md#divergence

      - alert: HoldfastDisputed
        expr: max by (job) (holdfast_disputed) == 1
        labels: {severity: critical}
        annotations:
          summary: "No state of {{ $labels.job }} has a majority."
          runbook: docs/operate/failures.md#divergence

      - alert: HoldfastClockSkew
        expr: max by (job, member) (abs(holdfast_clock_skew_seconds)) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} is off by over 0.5 s."
          runbook: docs/internals/clock.md#one-clock-is-wrong

      - alert: HoldfastLogClockAhead
        expr: max by (job) (holdfast_clock_log_ahead_seconds) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.job }} is ahead of the clocks, so nothing expires."
          runbook: docs/internals/clock.md#most-clocks-were-ahead

      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.use }} expires within 14 days."
          runbook: docs/operate/security.md#certificate-rotation

      - alert: HoldfastCertificateAboutToExpire
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.use }} has less than a day left."
          runbook: docs/operate/security.md#certificate-rotation

      - alert: HoldfastAgentDown
        expr: up{job=~"holdfast.*-agent"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Agent {{ $labels.instance }} is down, or no node confirms the password of the scrape."
          runbook: docs/operate/agents.md#troubleshooting

      - alert: HoldfastAgentWithoutNode
        expr: holdfast_agent_has_node == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Agent {{ $labels.instance }} reaches no node."
          runbook: docs/operate/agents.md#troubleshooting

      - alert: HoldfastAgentNotReady
        expr: holdfast_agent_ready == 0 and holdfast_agent_has_node == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Agent {{ $labels.instance }} reaches a node, but cannot serve. Its /readyz and its log say why."
          runbook: docs/operate/agents.md#troubleshooting

      - alert: HoldfastAgentPasswordRefused
        expr: holdfast_agent_password_refused == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The nodes refuse the password of agent {{ $labels.instance }}. It will not serve after a restart."
          runbook: docs/operate/agents.md#passwords

      - alert: HoldfastSessionsUnreadable
        expr: max by (job) (holdfast_sessions_unreadable) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has sessions that a revoke by user can miss."
          runbook: docs/guide/policies.md#sessions

      - alert: HoldfastCommandPanicked
        expr: max by (job) (increase(holdfast_command_panics_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A command of {{ $labels.job }} was rolled back after a panic."
          runbook: docs/operate/monitor.md#alerts

      - alert: HoldfastBackupFailed
        expr: max by (job) (holdfast_backup_failed) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backups of {{ $labels.job }} fail."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastBackupOverdue
        expr: time() - max by (job) (holdfast_backup_last_success_timestamp_seconds) > 1.5 * max by (job) (holdfast_backup_interval_seconds)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no recent verified backup."
          runbook: docs/operate/backup.md#failures
