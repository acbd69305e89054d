# promtool test rules alerts_test.yml
#
# Each fault begins after 10 minutes. Series that stay constant are neighbours which must not alert.
rule_files: [alerts.yml]
tests:
  - name: NoLeader
    interval: 1m
    input_series:
      - {series: 'holdfast_has_leader{job="holdfast", namespace="ns", instance="a"}', values: '1x10 0x20'}
      - {series: 'holdfast_has_leader{job="holdfast", namespace="ns", instance="b"}', values: '1x10 0x20'}
    alert_rule_test:
      - {alertname: HoldfastNoLeader, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "holdfast has no leader, so commands fail.", runbook: "docs/operate/failures.md#the-majority-is-down"}

  - name: WritesFail
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="write_failed"}', values: '_x11 1x20'}
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="c", level="critical", cause="member_cut_off"}', values: '_x11 1x20'}
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="b", level="warning", cause="member_cut_off"}', values: '1x30'}
      - {series: 'holdfast_has_leader{job="holdfast", namespace="ns", instance="b"}', values: '1x30'}
      - {series: 'holdfast_health{job="holdfast-leaderless", instance="s", level="critical", cause="no_quorum"}', values: '1x30'}
      - {series: 'holdfast_has_leader{job="holdfast-leaderless", instance="s"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastWritesFail, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastWritesFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, instance: a, severity: critical}
            exp_annotations: {summary: "Writes fail at a, although holdfast has a leader.", runbook: "docs/operate/monitor.md#findings"}
          - exp_labels: {job: holdfast, namespace: ns, instance: c, severity: critical}
            exp_annotations: {summary: "Writes fail at c, although holdfast has a leader.", runbook: "docs/operate/monitor.md#findings"}

  - name: NodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="holdfast", namespace="ns", instance="a"}', values: '1x10 0x20'}
      - {series: 'up{job="holdfast", namespace="ns", instance="b"}', values: '1x30'}
      - {series: 'up{job="holdfast-agent", instance="c"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastNodeDown, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, instance: a, severity: warning}
            exp_annotations: {summary: "Node a cannot be scraped.", runbook: "docs/operate/failures.md#a-node-crashes"}

  - name: MemberUnreachable
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="member_silent", member="c"}', values: '_x11 1x20'}
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="c", level="warning", cause="member_silent", member="a"}', values: '1x30'}
      - {series: 'holdfast_leads{job="holdfast", namespace="ns", instance="a"}', values: '1x30'}
      - {series: 'holdfast_leads{job="holdfast", namespace="ns", instance="c"}', values: '0x30'}
    alert_rule_test:
      - {alertname: HoldfastMemberUnreachable, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemberUnreachable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c is down, hangs, or has no contact with another node.", runbook: "docs/operate/failures.md#a-node-hangs-or-is-cut-off"}

  - name: NoFailureTolerance
    interval: 1m
    input_series:
      - {series: 'holdfast_failures_tolerated{job="holdfast", namespace="ns", instance="a"}', values: '1x10 0x20'}
      - {series: 'holdfast_voters{job="holdfast", namespace="ns", instance="a"}', values: '3x30'}
      - {series: 'holdfast_leads{job="holdfast", namespace="ns", instance="a"}', values: '1x30'}
      - {series: 'holdfast_failures_tolerated{job="holdfast-single", instance="s"}', values: '0x30'}
      - {series: 'holdfast_voters{job="holdfast-single", instance="s"}', values: '1x30'}
      - {series: 'holdfast_leads{job="holdfast-single", instance="s"}', values: '1x30'}
    alert_rule_test:
      - {alertname: HoldfastNoFailureTolerance, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNoFailureTolerance
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "One more failure stops holdfast.", runbook: "docs/operate/failures.md#a-node-crashes"}

  - name: ElectionChurn
    interval: 1m
    input_series:
      - {series: 'holdfast_elections_total{job="holdfast", namespace="ns", instance="a", cause="silence"}', values: '0x10 1+1x19'}
      - {series: 'holdfast_elections_total{job="holdfast", namespace="ns", instance="a", cause="transfer"}', values: '0+1x30'}
    alert_rule_test:
      - {alertname: HoldfastElectionChurn, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastElectionChurn
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "holdfast keeps losing its leader.", runbook: "docs/operate/monitor.md#elections"}

  - name: NodeLagging
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="member_behind", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastNodeLagging, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNodeLagging
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c does not keep up with the log.", runbook: "docs/operate/storage.md#slow-and-failing-disks"}

  - name: NodeLimping
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="member_slow", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastNodeLimping, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastNodeLimping
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c or one of its links is degraded: several times as slow as the others.", runbook: "docs/operate/failures.md#a-node-or-a-link-limps"}

  - name: MemoryNearlyFull
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="memory_nearly_full"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastMemoryNearlyFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemoryNearlyFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "holdfast uses over 80 % of maxmemory.", runbook: "docs/operate/sizing.md#at-the-limit"}

  - name: MemoryFull
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="memory_full"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastMemoryFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastMemoryFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "holdfast is at maxmemory, so writes or logins in progress fail.", runbook: "docs/operate/sizing.md#at-the-limit"}

  - name: DiskNearlyFull
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="disk_nearly_full", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDiskNearlyFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiskNearlyFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "The disk of c is over 90 % full.", runbook: "docs/operate/storage.md#full-disks"}

  - name: DiskUnfit
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="disk_unfit", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDiskUnfit, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiskUnfit
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: critical}
            exp_annotations: {summary: "The disk of c is full, stalled or gone.", runbook: "docs/operate/storage.md#slow-and-failing-disks"}

  - name: SnapshotFailing
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="snapshot_failed", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSnapshotFailing, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSnapshotFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c cannot write a snapshot, so its log grows.", runbook: "docs/operate/storage.md#full-disks"}

  - name: Diverged
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="diverged", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDiverged, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDiverged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: critical}
            exp_annotations: {summary: "The state of c differs from the majority.", runbook: "docs/operate/failures.md#divergence"}

  - name: TwoHistories
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="two_histories", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastTwoHistories, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastTwoHistories
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: critical}
            exp_annotations: {summary: "The log of c contradicts that of other nodes. Keep every data directory.", runbook: "docs/operate/recover.md#two-histories"}

  - name: Disputed
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="disputed"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastDisputed, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastDisputed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "No state of holdfast has a majority.", runbook: "docs/operate/failures.md#divergence"}

  - name: ClockSkew
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="clock_skew", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastClockSkew, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastClockSkew
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "The clock of c is off by over 0.5 s.", runbook: "docs/operate/failures.md#a-clock-is-wrong"}

  - name: LogClockAhead
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="log_clock_ahead"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastLogClockAhead, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastLogClockAhead
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "The log of holdfast is ahead of the clocks, so nothing expires.", runbook: "docs/operate/failures.md#a-clock-is-wrong"}

  - name: CertificateExpiring
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="certificate_expiring", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastCertificateExpiring, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "A certificate or CA of c expires within 14 days; holdfast status names it.", runbook: "docs/operate/security.md#certificate-rotation"}

  - name: CertificateAboutToExpire
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="certificate_last_day", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastCertificateAboutToExpire, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCertificateAboutToExpire
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: critical}
            exp_annotations: {summary: "A certificate or CA of c has less than a day left; holdfast status names it.", runbook: "docs/operate/security.md#certificate-rotation"}

  - name: ReloadRefused
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="reload_refused", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastReloadRefused, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastReloadRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c cannot use its changed certificate or secret, and would not start with it.", runbook: "docs/operate/security.md#certificate-rotation"}

  - name: SeparateClusters
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="critical", cause="separate_clusters", member="a"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSeparateClusters, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSeparateClusters
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "A node of holdfast finds another cluster where it expects a peer.", runbook: "docs/operate/membership.md#separate-clusters"}

  - name: AgentsCannotFailOver
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="certificate_unfit", member="a"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastAgentsCannotFailOver, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentsCannotFailOver
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "Agents cannot reach every node of holdfast; holdfast status says why.", runbook: "docs/operate/membership.md#nodes-that-agents-cannot-reach"}

  - name: SettingsDiffer
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="settings_differ"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSettingsDiffer, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSettingsDiffer
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "The nodes of holdfast differ in a setting; holdfast status names it.", runbook: "docs/operate/monitor.md#findings"}

  - name: VersionHeldBack
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="version_held_back"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastVersionHeldBack, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastVersionHeldBack
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "The cluster version of holdfast has been held back for over a day.", runbook: "docs/operate/upgrade.md#hold-back-and-rollback"}

  - name: StepLeft
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="policy_unsafe"}', values: '_x11 1x80'}
    alert_rule_test:
      - {alertname: HoldfastStepLeft, eval_time: 60m, exp_alerts: []}
      - alertname: HoldfastStepLeft
        eval_time: 80m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning, cause: policy_unsafe}
            exp_annotations: {summary: "An ACL file, rule, policy or recipe of holdfast needs a change (policy_unsafe); holdfast upgrade names it.", runbook: "docs/operate/upgrade.md#what-is-left-to-do"}

  - name: SessionsEvicted
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="sessions_evicted"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSessionsEvicted, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSessionsEvicted
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "holdfast evicts sessions, which logs their users out.", runbook: "docs/operate/sizing.md#at-the-limit"}

  - name: AnonymousSessionsEvicted
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="anonymous_sessions_evicted"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastAnonymousSessionsEvicted, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAnonymousSessionsEvicted
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "holdfast is at maxmemory, and evicts anonymous sessions. holdfast status says whether people may have been logged out.", runbook: "docs/operate/sizing.md#at-the-limit"}

  - name: AgentDown
    interval: 1m
    input_series:
      - {series: 'up{job="holdfast-agent", instance="a"}', values: '1x10 0x20'}
      - {series: 'up{job="holdfast", namespace="ns", instance="b"}', values: '0x30'}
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
            exp_annotations: {summary: "The nodes refuse the password of agent a. It serves only while its previous password is valid, and not after a restart.", runbook: "docs/operate/agents.md#passwords"}

  - name: SessionsUnreadable
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="sessions_unreadable"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSessionsUnreadable, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSessionsUnreadable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "holdfast has sessions that a revoke by user can miss.", runbook: "docs/guide/sessions.md#unreadable-sessions"}

  - name: CommandPanicked
    interval: 1m
    input_series:
      - {series: 'holdfast_command_panics_total{job="holdfast", namespace="ns", instance="a"}', values: '0x10 1x20'}
    alert_rule_test:
      - {alertname: HoldfastCommandPanicked, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCommandPanicked
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "A command of holdfast was rolled back after a panic.", runbook: "docs/operate/monitor.md#alerts"}

  - name: BackupFailed
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="backup_failed"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastBackupFailed, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastBackupFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "The scheduled backups of holdfast fail.", runbook: "docs/operate/backup.md#failures"}

  - name: BackupOverdue
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="backup_overdue"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastBackupOverdue, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastBackupOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: critical}
            exp_annotations: {summary: "holdfast has no recent verified backup.", runbook: "docs/operate/backup.md#failures"}

  - name: BackupMissing
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="backup_missing"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastBackupMissing, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastBackupMissing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "A node of holdfast cannot find the last backup, or one has vanished.", runbook: "docs/operate/backup.md#failures"}

  - name: ArchiveBehind
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="archive_behind"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastArchiveBehind, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastArchiveBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "The log archive of holdfast lacks recent writes.", runbook: "docs/operate/backup.md#failures"}

  - name: ArchiveGap
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="archive_gap"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastArchiveGap, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastArchiveGap
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "The log archive of holdfast has a gap.", runbook: "docs/operate/backup.md#failures"}

  - name: RetentionFailed
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="retention_failed"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastRetentionFailed, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastRetentionFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "Old backups of holdfast cannot be removed.", runbook: "docs/operate/backup.md#retention"}

  - name: SettingIgnored
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="setting_ignored"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastSettingIgnored, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastSettingIgnored
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "A node of holdfast ignores a setting; holdfast status names it.", runbook: "docs/operate/monitor.md#findings"}

  - name: HandshakesThrottled
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="handshakes_throttled", member="db1"}', values: '1x30'}
    alert_rule_test:
      - {alertname: HoldfastHandshakesThrottled, eval_time: 5m, exp_alerts: []}
      - alertname: HoldfastHandshakesThrottled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: db1, severity: warning}
            exp_annotations:
              summary: "db1 keeps throttling the TLS handshakes of its clients."
              runbook: docs/operate/failures.md#too-many-clients-connect-at-once

  - name: LoginsDropped
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="logins_dropped"}', values: '1x10'}
    alert_rule_test:
      - {alertname: HoldfastLoginsDropped, eval_time: 4m, exp_alerts: []}
      - alertname: HoldfastLoginsDropped
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations:
              summary: "Users of holdfast seem to have to log in twice; holdfast status prints the fix."
              runbook: docs/guide/sessions.md#marks

  - name: CommandsRefused
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="commands_refused"}', values: '1x90'}
    alert_rule_test:
      - {alertname: HoldfastCommandsRefused, eval_time: 65m, exp_alerts: []}
      - alertname: HoldfastCommandsRefused
        eval_time: 80m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations:
              summary: "holdfast keeps refusing an ACL user's commands; holdfast status names them."
              runbook: docs/operate/security.md#refused-commands

  - name: ClusterSlow
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="disks_slow"}', values: '_x11 1x20'}
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="network_slow"}', values: '_x29 1 stale'}
    alert_rule_test:
      - {alertname: HoldfastClusterSlow, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastClusterSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, cause: disks_slow, severity: warning}
            exp_annotations: {summary: "holdfast is slow (disks_slow); holdfast status has the figures, and names a greedy ACL user.", runbook: "docs/operate/monitor.md#slow-clusters"}

  - name: ClientsRefused
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="maxclients_reached", member="c"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastClientsRefused, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastClientsRefused
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, member: c, severity: warning}
            exp_annotations: {summary: "Node c keeps refusing clients at maxclients.", runbook: "docs/operate/monitor.md#findings"}

  - name: AgentFull
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="agent_full"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastAgentFull, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "An agent of holdfast keeps refusing clients at max-clients; holdfast status names its host.", runbook: "docs/operate/agents.md#the-health-of-all-agents"}

  - name: AgentSilent
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="agent_silent"}', values: '_x11 1x20'}
    alert_rule_test:
      - {alertname: HoldfastAgentSilent, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentSilent
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "An agent of holdfast has fallen silent or cannot serve; holdfast status names its host.", runbook: "docs/operate/agents.md#the-health-of-all-agents"}

  - name: AgentCannotServe
    interval: 1m
    input_series:
      - {series: 'holdfast_health{job="holdfast", namespace="ns", instance="a", level="warning", cause="agent_not_ready"}', values: '1x20'}
    alert_rule_test:
      - alertname: HoldfastAgentSilent
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, severity: warning}
            exp_annotations: {summary: "An agent of holdfast has fallen silent or cannot serve; holdfast status names its host.", runbook: "docs/operate/agents.md#the-health-of-all-agents"}

  - name: LatencyHigh
    interval: 1m
    input_series:
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="write", le="0.25"}', values: '0+1000x10 10900+900x19'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="read", le="0.25"}', values: '0+100000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="write", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="read", le="0.5"}', values: '0+100000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="write", le="+Inf"}', values: '0+1000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="a", kind="read", le="+Inf"}', values: '0+100000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="one-pause", kind="write", le="0.25"}', values: '0+1000x22 22000+1000x7'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="one-pause", kind="write", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="one-pause", kind="write", le="+Inf"}', values: '0+1000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="saving", kind="other", le="0.25"}', values: '0x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="saving", kind="other", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_command_duration_seconds_bucket{job="holdfast", namespace="ns", instance="saving", kind="other", le="+Inf"}', values: '0+1000x30'}
    alert_rule_test:
      - {alertname: HoldfastLatencyHigh, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastLatencyHigh
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, instance: a, kind: write, severity: warning}
            exp_annotations: {summary: "At node a, over 1 % of the writes take more than 250 ms.", runbook: "docs/operate/monitor.md#latency"}

  - name: CommandsFail
    interval: 1m
    input_series:
      - {series: 'holdfast_command_errors_total{job="holdfast", namespace="ns", instance="a"}', values: '0x10 600+600x19'}
      - {series: 'holdfast_commands_total{job="holdfast", namespace="ns", instance="a"}', values: '0+6000x30'}
      - {series: 'holdfast_command_errors_total{job="holdfast", namespace="ns", instance="few-errors"}', values: '0+60x30'}
      - {series: 'holdfast_commands_total{job="holdfast", namespace="ns", instance="few-errors"}', values: '0+6000x30'}
      - {series: 'holdfast_command_errors_total{job="holdfast", namespace="ns", instance="idle"}', values: '0+2x30'}
      - {series: 'holdfast_commands_total{job="holdfast", namespace="ns", instance="idle"}', values: '0+4x30'}
    alert_rule_test:
      - {alertname: HoldfastCommandsFail, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastCommandsFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast, namespace: ns, instance: a, severity: warning}
            exp_annotations: {summary: "At node a, over 5 % of the commands get an error.", runbook: "docs/operate/monitor.md#errors"}

  - name: AgentLatencyHigh
    interval: 1m
    input_series:
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="write", le="0.25"}', values: '0+1000x10 10900+900x19'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="read", le="0.25"}', values: '0+100000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="write", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="read", le="0.5"}', values: '0+100000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="write", le="+Inf"}', values: '0+1000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="a", kind="read", le="+Inf"}', values: '0+100000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="one-pause", kind="write", le="0.25"}', values: '0+1000x22 22000+1000x7'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="one-pause", kind="write", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="one-pause", kind="write", le="+Inf"}', values: '0+1000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="saving", kind="other", le="0.25"}', values: '0x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="saving", kind="other", le="0.5"}', values: '0+1000x30'}
      - {series: 'holdfast_agent_command_duration_seconds_bucket{job="holdfast-agent", namespace="ns", instance="saving", kind="other", le="+Inf"}', values: '0+1000x30'}
    alert_rule_test:
      - {alertname: HoldfastAgentLatencyHigh, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentLatencyHigh
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, namespace: ns, instance: a, kind: write, severity: warning}
            exp_annotations: {summary: "At agent a, over 1 % of the writes take more than 250 ms.", runbook: "docs/operate/monitor.md#latency"}

  - name: AgentCommandsFail
    interval: 1m
    input_series:
      - {series: 'holdfast_agent_command_errors_total{job="holdfast-agent", namespace="ns", instance="a"}', values: '0x10 600+600x19'}
      - {series: 'holdfast_agent_commands_total{job="holdfast-agent", namespace="ns", instance="a"}', values: '0+6000x30'}
      - {series: 'holdfast_agent_command_errors_total{job="holdfast-agent", namespace="ns", instance="few-errors"}', values: '0+60x30'}
      - {series: 'holdfast_agent_commands_total{job="holdfast-agent", namespace="ns", instance="few-errors"}', values: '0+6000x30'}
      - {series: 'holdfast_agent_command_errors_total{job="holdfast-agent", namespace="ns", instance="idle"}', values: '0+2x30'}
      - {series: 'holdfast_agent_commands_total{job="holdfast-agent", namespace="ns", instance="idle"}', values: '0+4x30'}
    alert_rule_test:
      - {alertname: HoldfastAgentCommandsFail, eval_time: 10m, exp_alerts: []}
      - alertname: HoldfastAgentCommandsFail
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: holdfast-agent, namespace: ns, instance: a, severity: warning}
            exp_annotations: {summary: "At agent a, over 5 % of the commands get an error.", runbook: "docs/operate/monitor.md#errors"}
