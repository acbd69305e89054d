# Prometheus alert rules for Holdfast: see docs/operate/monitor.md.
#
# Each cluster is one job whose name begins with "holdfast"; its agents are that name followed by "-agent".
# The nodes diagnose the cluster themselves: holdfast_health has the findings of holdfast status, and a rule only says
# for how long one may last. Every alert keeps the label namespace, by which the Prometheus Operator routes it.
# A runbook is a path in Holdfast's repository.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: max by (job, namespace) (holdfast_has_leader) == 0 or max by (job, namespace) (up{job=~"holdfast.*", job!~".*-agent"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader, so commands fail."
          runbook: docs/operate/failures.md#the-majority-is-down

      - alert: HoldfastWritesFail
        expr: max by (job, namespace, instance) (holdfast_health{cause=~"no_quorum|no_leader|write_failed|member_cut_off", level="critical"}) and on (job, namespace) holdfast_has_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes fail at {{ $labels.instance }}, although {{ $labels.job }} has a leader."
          runbook: docs/operate/monitor.md#findings

      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*", job!~".*-agent"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} cannot be scraped."
          runbook: docs/operate/failures.md#a-node-crashes

      - alert: HoldfastMemberUnreachable
        expr: max by (job, namespace, member) (holdfast_health{cause=~"member_down|member_silent|member_cut_off|link_down"} and on (job, namespace, instance) holdfast_leads == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} is down, hangs, or has no contact with another node."
          runbook: docs/operate/failures.md#a-node-hangs-or-is-cut-off

      - alert: HoldfastNoFailureTolerance
        expr: max by (job, namespace) (holdfast_failures_tolerated < 1 and holdfast_voters > 1 and on (job, namespace, instance) holdfast_leads == 1)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "One more failure stops {{ $labels.job }}."
          runbook: docs/operate/failures.md#a-node-crashes

      - alert: HoldfastElectionChurn
        expr: sum by (job, namespace) (increase(holdfast_elections_total{cause!~"start|transfer"}[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps losing its leader."
          runbook: docs/operate/monitor.md#elections

      - alert: HoldfastNodeLagging
        expr: max by (job, namespace, member) (holdfast_health{cause="member_behind"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} does not keep up with the log."
          runbook: docs/operate/storage.md#slow-and-failing-disks

      - alert: HoldfastNodeLimping
        expr: max by (job, namespace, member) (holdfast_health{cause=~"member_slow|link_slow"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} or one of its links is degraded: several times as slow as the others."
          runbook: docs/operate/failures.md#a-node-or-a-link-limps

      - alert: HoldfastClusterSlow
        expr: max by (job, namespace, cause) (holdfast_health{cause=~"disks_slow|network_slow|processor_slow"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is slow ({{ $labels.cause }}); holdfast status has the figures, and names a greedy ACL user."
          runbook: docs/operate/monitor.md#slow-clusters

      # The rules on rates wait for twice their window, so that the pause of one election does not fire them.
      - alert: HoldfastLatencyHigh
        expr: histogram_quantile(0.99, sum by (job, namespace, instance, kind, le) (rate(holdfast_command_duration_seconds_bucket{kind=~"read|write"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At node {{ $labels.instance }}, over 1 % of the {{ $labels.kind }}s take more than 250 ms."
          runbook: docs/operate/monitor.md#latency

      # The constant exempts a node that is nearly idle, where the failed handshake of one client library is a large share.
      - alert: HoldfastCommandsFail
        expr: rate(holdfast_command_errors_total[5m]) > 0.05 * rate(holdfast_commands_total[5m]) + 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At node {{ $labels.instance }}, over 5 % of the commands get an error."
          runbook: docs/operate/monitor.md#errors

      - alert: HoldfastClientsRefused
        expr: max by (job, namespace, member) (holdfast_health{cause="maxclients_reached"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} keeps refusing clients at maxclients."
          runbook: docs/operate/monitor.md#findings

      - alert: HoldfastMemoryNearlyFull
        expr: max by (job, namespace) (holdfast_health{cause="memory_nearly_full"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} uses over 80 % of maxmemory."
          runbook: docs/operate/sizing.md#at-the-limit

      - alert: HoldfastMemoryFull
        expr: max by (job, namespace) (holdfast_health{cause="memory_full"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} is at maxmemory, so writes or logins in progress fail."
          runbook: docs/operate/sizing.md#at-the-limit

      - alert: HoldfastDiskNearlyFull
        expr: max by (job, namespace, member) (holdfast_health{cause="disk_nearly_full"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} is over 90 % full."
          runbook: docs/operate/storage.md#full-disks

      - alert: HoldfastDiskUnfit
        expr: max by (job, namespace, member) (holdfast_health{cause="disk_unfit"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.member }} is full, stalled or gone."
          runbook: docs/operate/storage.md#slow-and-failing-disks

      - alert: HoldfastSnapshotFailing
        expr: max by (job, namespace, member) (holdfast_health{cause="snapshot_failed"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} cannot write a snapshot, so its log grows."
          runbook: docs/operate/storage.md#full-disks

      - alert: HoldfastDiverged
        expr: max by (job, namespace, member) (holdfast_health{cause="diverged"})
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.member }} differs from the majority."
          runbook: docs/operate/failures.md#divergence

      - alert: HoldfastTwoHistories
        expr: max by (job, namespace, member) (holdfast_health{cause="two_histories"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.member }} contradicts that of other nodes. Keep every data directory."
          runbook: docs/operate/recover.md#two-histories

      - alert: HoldfastDisputed
        expr: max by (job, namespace) (holdfast_health{cause="disputed"})
        labels: {severity: critical}
        annotations:
          summary: "No state of {{ $labels.job }} has a majority."
          runbook: docs/operate/failures.md#divergence

      - alert: HoldfastClockSkew
        expr: max by (job, namespace, member) (holdfast_health{cause="clock_skew"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} is off by over 0.5 s."
          runbook: docs/operate/failures.md#a-clock-is-wrong

      - alert: HoldfastLogClockAhead
        expr: max by (job, namespace) (holdfast_health{cause="log_clock_ahead"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.job }} is ahead of the clocks, so nothing expires."
          runbook: docs/operate/failures.md#a-clock-is-wrong

      - alert: HoldfastCertificateExpiring
        expr: max by (job, namespace, member) (holdfast_health{cause=~"certificate_expiring|certificate_last_day|certificate_expired"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate or CA of {{ $labels.member }} expires within 14 days; holdfast status names it."
          runbook: docs/operate/security.md#certificate-rotation

      - alert: HoldfastCertificateAboutToExpire
        expr: max by (job, namespace, member) (holdfast_health{cause=~"certificate_last_day|certificate_expired"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A certificate or CA of {{ $labels.member }} has less than a day left; holdfast status names it."
          runbook: docs/operate/security.md#certificate-rotation

      - alert: HoldfastReloadRefused
        expr: max by (job, namespace, member) (holdfast_health{cause="reload_refused"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.member }} cannot use its changed certificate or secret, and would not start with it."
          runbook: docs/operate/security.md#certificate-rotation

      - alert: HoldfastSeparateClusters
        expr: max by (job, namespace) (holdfast_health{cause="separate_clusters"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A node of {{ $labels.job }} finds another cluster where it expects a peer."
          runbook: docs/operate/membership.md#separate-clusters

      - alert: HoldfastAgentsCannotFailOver
        expr: max by (job, namespace) (holdfast_health{cause=~"certificate_unfit|address_shared"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Agents cannot reach every node of {{ $labels.job }}; holdfast status says why."
          runbook: docs/operate/membership.md#nodes-that-agents-cannot-reach

      - alert: HoldfastSettingsDiffer
        expr: max by (job, namespace) (holdfast_health{cause="settings_differ"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The nodes of {{ $labels.job }} differ in a setting; holdfast status names it."
          runbook: docs/operate/monitor.md#findings

      - alert: HoldfastVersionHeldBack
        expr: max by (job, namespace) (holdfast_health{cause="version_held_back"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster version of {{ $labels.job }} has been held back for over a day."
          runbook: docs/operate/upgrade.md#hold-back-and-rollback

      - alert: HoldfastStepLeft
        expr: max by (job, namespace, cause) (holdfast_health{cause=~"acl_file_differs|acl_rule_unsafe|policy_unsafe|recipe_outdated"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "An ACL file, rule, policy or recipe of {{ $labels.job }} needs a change ({{ $labels.cause }}); holdfast upgrade names it."
          runbook: docs/operate/upgrade.md#what-is-left-to-do

      - alert: HoldfastSessionsEvicted
        expr: max by (job, namespace) (holdfast_health{cause="sessions_evicted"})
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} evicts sessions, which logs their users out."
          runbook: docs/operate/sizing.md#at-the-limit

      - alert: HoldfastAnonymousSessionsEvicted
        expr: max by (job, namespace) (holdfast_health{cause="anonymous_sessions_evicted"})
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is at maxmemory, and evicts anonymous sessions. holdfast status says whether people may have been logged out."
          runbook: docs/operate/sizing.md#at-the-limit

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

      - alert: HoldfastAgentFull
        expr: max by (job, namespace) (holdfast_health{cause="agent_full"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "An agent of {{ $labels.job }} keeps refusing clients at max-clients; holdfast status names its host."
          runbook: docs/operate/agents.md#the-health-of-all-agents

      - alert: HoldfastAgentSilent
        expr: max by (job, namespace) (holdfast_health{cause=~"agent_silent|agent_not_ready"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "An agent of {{ $labels.job }} has fallen silent or cannot serve; holdfast status names its host."
          runbook: docs/operate/agents.md#the-health-of-all-agents

      - alert: HoldfastAgentLatencyHigh
        expr: histogram_quantile(0.99, sum by (job, namespace, instance, kind, le) (rate(holdfast_agent_command_duration_seconds_bucket{kind=~"read|write"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At agent {{ $labels.instance }}, over 1 % of the {{ $labels.kind }}s take more than 250 ms."
          runbook: docs/operate/monitor.md#latency

      - alert: HoldfastAgentCommandsFail
        expr: rate(holdfast_agent_command_errors_total[5m]) > 0.05 * rate(holdfast_agent_commands_total[5m]) + 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At agent {{ $labels.instance }}, over 5 % of the commands get an error."
          runbook: docs/operate/monitor.md#errors

      - alert: HoldfastAgentPasswordRefused
        expr: holdfast_agent_password_refused == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The nodes refuse the password of agent {{ $labels.instance }}. It serves only while its previous password is valid, and not after a restart."
          runbook: docs/operate/agents.md#passwords

      - alert: HoldfastSessionsUnreadable
        expr: max by (job, namespace) (holdfast_health{cause=~"sessions_unreadable|policy_misfit"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has sessions that a revoke by user can miss."
          runbook: docs/guide/sessions.md#unreadable-sessions

      - alert: HoldfastLoginsDropped
        expr: max by (job, namespace) (holdfast_health{cause="logins_dropped"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Users of {{ $labels.job }} seem to have to log in twice; holdfast status prints the fix."
          runbook: docs/guide/sessions.md#marks

      - alert: HoldfastCommandPanicked
        expr: max by (job, namespace) (increase(holdfast_command_panics_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A command of {{ $labels.job }} was rolled back after a panic."
          runbook: docs/operate/monitor.md#alerts

      - alert: HoldfastBackupFailed
        expr: max by (job, namespace) (holdfast_health{cause="backup_failed"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backups of {{ $labels.job }} fail."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastBackupOverdue
        expr: max by (job, namespace) (holdfast_health{cause="backup_overdue"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no recent verified backup."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastBackupMissing
        expr: max by (job, namespace) (holdfast_health{cause="backup_missing"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node of {{ $labels.job }} cannot find the last backup, or one has vanished."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastArchiveBehind
        expr: max by (job, namespace) (holdfast_health{cause="archive_behind"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The log archive of {{ $labels.job }} lacks recent writes."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastArchiveGap
        expr: max by (job, namespace) (holdfast_health{cause="archive_gap"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The log archive of {{ $labels.job }} has a gap."
          runbook: docs/operate/backup.md#failures

      - alert: HoldfastRetentionFailed
        expr: max by (job, namespace) (holdfast_health{cause="retention_failed"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Old backups of {{ $labels.job }} cannot be removed."
          runbook: docs/operate/backup.md#retention

      - alert: HoldfastSettingIgnored
        expr: max by (job, namespace) (holdfast_health{cause="setting_ignored"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A node of {{ $labels.job }} ignores a setting; holdfast status names it."
          runbook: docs/operate/monitor.md#findings

      # A failover or a mass restart causes the finding for a minute or two.
      - alert: HoldfastHandshakesThrottled
        expr: max by (job, namespace, member) (holdfast_health{cause="handshakes_throttled"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} keeps throttling the TLS handshakes of its clients."
          runbook: docs/operate/failures.md#too-many-clients-connect-at-once

      # The finding lasts for an hour, so this fires only if the refusals continue.
      - alert: HoldfastCommandsRefused
        expr: max by (job, namespace) (holdfast_health{cause="commands_refused"})
        for: 75m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps refusing an ACL user's commands; holdfast status names them."
          runbook: docs/operate/security.md#refused-commands
