package web

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/health"
	"holdfast/cluster/status"
	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/internal/certs"
	"holdfast/resp"
)

// Metrics returns the handler of a node's Prometheus metrics: its status, its client traffic, and the standard Go and
// process metrics. schedule may be nil.
func Metrics(node *cluster.Node, server *resp.Server, secure certs.Source, schedule *backups.Schedule) http.Handler {
	return collector{"holdfast_", func(m samples) {
		facts := node.Health(context.Background())
		m.verdict(facts.Judge())
		s := node.Status()
		s.Spare = facts.FailuresTolerated() // prefer the health check's count of tolerated failures, which uses all members' reports
		for _, n := range s.Numbers() {
			m.gauge(n.Name, n.Help, n.Value)
		}
		m.gauge("round_trip_seconds", "The shortest recent round trip to the leader, or from the leader to its nearest quorum. In INFO: raft_round_trip_usec.",
			s.RoundTrip.Seconds())
		m.server(server)
		m.handshakes(server.Handshakes())
		m.health(&s)
		m.keyspace(&s)
		m.measures(node.Measures())
		m.certificates(s.CertificateExpires, secure)
		if schedule != nil {
			m.backups(schedule.Health(), schedule.Record().Bytes)
		}

		// These gauges duplicate counters, but stay because they were released under these names.
		t := server.Traffic()
		m.gauge("evicted_keys", "Keys evicted at maxmemory.", float64(s.Memory.Evicted))
		m.gauge("total_connections_received", "Connections that clients have opened.", float64(t.ConnectionsReceived))
		m.gauge("rejected_connections", "Connections refused at maxclients.", float64(t.RejectedConnections))
		m.gauge("total_commands_processed", "Client commands that this node has answered.", float64(t.CommandsProcessed))
	}}.handler()
}

// verdict emits the gauge holdfast_health, with a series for each finding of the health check. Findings that differ
// only in their text share a series.
func (m samples) verdict(v health.Verdict) {
	series := map[[3]string]bool{}
	for _, f := range v.Findings {
		series[[3]string{string(f.Level), string(f.Cause), f.Node}] = true
	}
	if v.Level == health.OK {
		series[[3]string{string(health.OK), "none", ""}] = true
	}
	for labels := range series {
		m.gauge("health", "Always 1: a series for each finding of holdfast status, or one with the level ok and the cause none.", 1,
			"level", "cause", "member", labels[0], labels[1], labels[2])
	}
}

func (m samples) health(s *status.Status) {
	m.gauge("leads", "Whether this node is the leader.", flag(s.LeaderID == s.NodeID))
	m.gauge("has_leader", "Whether this node knows a leader.", flag(s.LeaderID != ""))
	m.gauge("disk_fit", "Whether this node's disk lets it lead: it has space and accepts writes.", flag(s.DiskErr == nil))
	m.gauge("diverged", "Whether this node's state is not that of a majority: it is quarantined.", flag(s.Diverged))
	m.gauge("disputed", "Whether the nodes' states differ and none is that of a majority.", flag(s.Disputed))
	m.gauge("pending_writes", "Writes of this node's clients that wait for their outcome.", float64(s.PendingWrites))
	for _, member := range s.Members {
		if !member.Self {
			m.gauge("peer_reachable", "Whether there is a link to another member.", flag(member.Reachable), "peer", member.ID)
		}
		if member.ClockKnown {
			m.gauge("clock_skew_seconds", "How far a member's clock, this node's included, is from the median of the voters'.",
				member.ClockSkew.Seconds(), "member", member.ID)
		}
	}
}

func (m samples) handshakes(h resp.Handshakes) {
	m.gauge("tls_handshakes_waiting", "New connections that wait for their TLS handshake to begin.", float64(h.Waiting))
	m.counter("tls_handshakes_delayed_total", "TLS handshakes that throttling has delayed by 100 ms or more.", float64(h.Delayed))
	m.counter("tls_handshakes_refused_total", "Connections closed because too many waited for a TLS handshake, or for too long.", float64(h.Refused))
}

func (m samples) keyspace(s *status.Status) {
	m.gauge("dataset_bytes", "Memory used by the dataset.", float64(s.Memory.Used))
	m.gauge("maxmemory_bytes", "The effective maxmemory. 0 means no limit.", float64(s.Memory.Limit))
	m.gauge("eviction_enabled", "Whether maxmemory-policy is other than noeviction.", flag(s.Memory.Policy != "noeviction"))
	for _, db := range s.Keys {
		m.gauge("keys", "Keys of a database.", float64(db.Keys), "db", strconv.Itoa(db.DB))
	}
	c := s.Counts
	m.counter("evicted_keys_total", "Keys evicted.", float64(s.Memory.Evicted))
	m.counter("expired_keys_total", "Keys expired.", float64(c.Expired))
	m.counter("keyspace_hits_total", "Keys that reads found.", float64(c.Hits))
	m.counter("keyspace_misses_total", "Keys that reads did not find.", float64(c.Misses))
	m.counter("touches_without_log_total", "Commands answered without a log entry.", float64(c.Touches))
	m.counter("command_panics_total", "Commands rolled back after a panic.", float64(c.Panics))
	m.counter("session_logins_total", "Logins, counted as keys that gained a user id.", float64(c.Sessions.Logins))
	m.counter("anonymous_sessions_evicted_total", "Sessions without a user that the policy ANONYMOUS has evicted.", float64(s.Memory.AnonymousEvicted))
	m.counter("session_endings_total", "Sessions logged out, revoked, expired or evicted.", float64(c.Sessions.Endings))
	for cause, n := range c.Sessions.ByCause.All() {
		m.counter("session_endings_by_cause_total", "Users' sessions that have ended, by the causes of SESSION HISTORY.", float64(n), "cause", cause)
	}
	m.counter("session_dropped_writes_total", "Late writes dropped by a fence.", float64(c.Sessions.Dropped))
	m.counter("snapshots_total", "Snapshots of this node.", float64(s.Saves))
	m.gauge("snapshot_failed", "Whether this node's last snapshot failed.", flag(s.LastSaveErr != nil))
}

func (m samples) measures(node status.Measures) {
	m.histogram("commit_duration_seconds", "Time from proposing an entry until it is applied, while this node leads.", node.Commit)
	m.histogram("fsync_duration_seconds", "Time of a durable write to the Raft log.", node.Fsync)
	m.routes(node.Routes)
	for cause, won := range node.Elections {
		m.counter("elections_total", "Elections won by this node: start, crash, silence, transfer or timeout.", float64(won), "cause", cause)
	}
	if node.DiskSize > 0 {
		m.gauge("disk_free_bytes", "Free space on the data directory's file system (Linux).", float64(node.DiskFree))
		m.gauge("disk_size_bytes", "Size of the data directory's file system (Linux).", float64(node.DiskSize))
	}
}

func (m samples) backups(b *health.Backups, size int64) {
	m.gauge("backup_interval_seconds", "Interval of the scheduled backups.", b.Every.Seconds())
	m.gauge("backup_last_success_timestamp_seconds", "Time of the last verified backup, or 0.", float64(max(b.Last.Unix(), 0)))
	m.gauge("backup_size_bytes", "Size of the last verified backup.", float64(size))
	m.gauge("backup_failed", "Whether the last scheduled backup failed.", flag(b.Error != ""))
	if a := b.Archive; a != nil {
		m.gauge("backup_log_lag_seconds", "At the leader, the age of the oldest write missing from the log archive.", a.Lag.Seconds())
		m.gauge("backup_log_start_timestamp_seconds", "Time since which the archive has no gap, or 0.", float64(max(a.Since.Unix(), 0)))
		m.gauge("backup_log_end_timestamp_seconds", "Time of the last archived entry, or 0.", float64(max(a.Until.Unix(), 0)))
	}
}

func (m samples) certificates(peers time.Time, clients certs.Source) {
	expiry := func(use string, at time.Time) {
		m.gauge("certificate_expiry_timestamp_seconds", "When the certificate for clients or peers expires, or a CA that it needs.",
			float64(at.Unix()), "use", use)
	}
	if !peers.IsZero() {
		expiry("peers", peers)
	}
	if clients != nil {
		at := clients().Expiry
		expiry("clients", at)
		m.gauge("tls_certificate_days_left", "Days until this node's certificate for clients expires, or a CA in --tls-ca.",
			time.Until(at).Hours()/24)
	}
}
