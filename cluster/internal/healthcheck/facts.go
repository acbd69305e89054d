package healthcheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/peerfilter"
	"holdfast/cluster/internal/peerstatus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/wire"
)

// KnownFacts returns what this node already knows about the members in s, without sending any request.
func (c *Checker) KnownFacts(s *status.Status) *health.Facts {
	f := &health.Facts{Now: time.Now(), Self: s.NodeID, Leader: s.LeaderID, Disputed: s.Disputed}
	for _, shown := range s.Members {
		m := health.Member{ID: shown.ID, Voter: shown.Voter, Diverged: shown.Diverged, Skew: shown.ClockSkew}
		if shown.Self {
			c.describeSelf(&m, s.LeaderID)
		} else if l := c.Peers.Link(m.ID); l != nil {
			peerstatus.Of(l).Describe(c.Env, &m)
		} else {
			describeRefused(&m, c.Peers.Failure(m.ID))
			m.OutOfReach = c.Peers.IsOutOfReach(m.ID)
		}
		f.Members = append(f.Members, m)
	}
	return f
}

// describeRefused records in m why the last dial of that member failed with err: the member is still joining, is
// waiting to rejoin, or has stale data.
func describeRefused(m *health.Member, err error) {
	m.Joining = errors.Is(err, peerfilter.ErrNoMember)
	m.Rejoins = errors.Is(err, peerfilter.ErrRejoins)
	if errors.Is(err, peerfilter.ErrOtherHistory) || peerfilter.IsVerdict(err) {
		m.Stale = err.Error()
	}
}

func (c *Checker) describeSelf(m *health.Member, leader string) {
	m.Linked, m.Answers, m.Stores = true, true, true
	m.Unfit, m.Unheard = c.PeerStatus.Unfit() != nil, c.PeerStatus.Unheard()
	if l := c.Peers.Link(leader); l != nil {
		ahead := peerstatus.Of(l).Applied()
		m.Lag = ahead - min(c.Machine.Index(), ahead)
	}
}

// describeKeyspace adds the facts that come from this node's copy of the keyspace: memory, sessions and the log's clock.
func (c *Checker) describeKeyspace(f *health.Facts, s *status.Status) {
	f.LogAhead = s.LogAhead
	f.Hints = c.Machine.AuditTouches()
	f.Memory = health.Memory{
		Used: s.Memory.Used, Limit: s.Memory.Limit,
		Evicts: s.Memory.Policy != "noeviction", Refuses: c.testWrites.refuses(s.Memory),
	}
	f.Sessions.Unreadable = s.Counts.Sessions.Unreadable
	f.Sessions.LastEvicted = timeOf(s.Memory.SessionEvicted)
	f.Sessions.LastAnonymousEvicted = timeOf(s.Memory.AnonymousEvictedAt)
	f.Sessions.LastYoungEvicted = timeOf(s.Memory.YoungEvictedAt)
	f.Sessions.LacksUnread = s.Version < fsm.VersionUnread
	if f.Memory.IsTight() {
		for _, share := range c.Machine.MemoryShares() {
			f.MemoryShares = append(f.MemoryShares, health.MemoryShare{Kind: health.MemoryKind(share.Kind), Prefix: share.Prefix, Bytes: share.Bytes})
		}
	}
	audit := c.auditor.audit(c.Machine)
	readEvicted := s.Memory.ReadEvictedAt // the policies remember it through restarts, and the node through their changes
	for _, policy := range audit.Policies {
		readEvicted = max(readEvicted, fsm.Millis(policy.ReadEvictedAt))
		f.Sessions.Prefixes = append(f.Sessions.Prefixes, policy.Prefix)
		describePolicy(&f.Sessions, policy)
	}
	f.Sessions.LastReadEvicted = timeOf(readEvicted)
	f.Sessions.Checked = audit.Sampled.String()
	for _, gap := range audit.Gaps {
		f.Sessions.Gaps = append(f.Sessions.Gaps, health.Gap{Problem: gap.String(), Remedy: gap.Remedy})
	}
	for _, issue := range audit.Unsafe {
		f.Sessions.Unsafe = append(f.Sessions.Unsafe, health.UnsafePolicy(issue))
	}
	for _, p := range c.Machine.InheritedPolicies() {
		f.Sessions.Inherited = append(f.Sessions.Inherited, health.InheritedPolicy{Argument: preset.Quote(p.Prefix), Kind: p.Kind, Value: p.Value})
	}
}

// timeOf converts a time of the log's clock, in which 0 means never.
func timeOf(at fsm.Millis) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(at))
}

func describePolicy(s *health.Sessions, audit fsm.PolicyAudit) {
	rule := audit.Rule
	s.Policies = append(s.Policies, health.SessionPolicy{
		Prefix: rule.Prefix, Argument: preset.Quote(rule.Prefix), FoundUsers: audit.HadUser, HasShape: rule.Shape.String() != "",
		KeepsAnonymous: rule.KeepsAnonymous, EvictsUnread: rule.Evicts(), EvictsAnonymous: rule.EvictsAnonymous,
		Fence: time.Duration(rule.Fence) * time.Millisecond, FenceMode: rule.FenceMode(),
	})
	if len(audit.Missed) > 0 {
		audit.Warning = fmt.Sprintf("matches no session, while sessions without a policy lie under %q", audit.Missed[0])
	}
	if audit.Warning != "" {
		s.Misfits = append(s.Misfits, health.Misfit{Prefix: audit.Prefix, Warning: audit.Warning})
	}
	if audit.DroppedLogins > 0 {
		s.DroppedLogins = append(s.DroppedLogins, health.DroppedLogins{Prefix: audit.Prefix, Remedy: audit.LoginRemedy, Count: audit.DroppedLogins})
	}
	if audit.Guest != "" {
		s.Guests = append(s.Guests, health.Guest{Prefix: audit.Prefix, ID: audit.Guest, Own: audit.Guests, All: audit.Sessions})
	}
}

// Describe sets a function that adds to this node's health report the facts that only the rest of the process knows.
// The function is called for each report, from any goroutine.
func (c *Checker) Describe(add func(*health.Report)) { c.describe.Store(&add) }

// healthReport returns the health facts that only this node knows about itself. It does not wait for the keyspace's
// lock, which a running script can hold.
func (c *Checker) healthReport() health.Report {
	free, size := c.Dir.Space()
	diskErr := c.Dir.Health.Unfit()
	r := health.Report{
		Uptime: time.Since(c.Started), Stopping: c.Stopping(), Quarantined: c.Replica.Quarantined(), Forked: errorText(c.Forks.Forked()),
		DiskError: errorText(diskErr), DiskFault: diskFault(diskErr), DiskFree: free, DiskSize: size,
		NoRoom: size > 0 && free < uint64(c.SegmentBytes),
		Settings: map[string]string{ // the flags that decide how the cluster behaves while this node leads
			"election-timeout": c.ElectionTimeout.String(),
			"max-clock-skew":   c.MaxClockSkew.String(),
			"digest-interval":  c.DigestInterval.String(),
		},
	}
	r.Leader, _ = c.Leader.Current()
	for _, slowdown := range c.Probes.Degraded() {
		r.Limps = append(r.Limps, health.Limp{
			Node: slowdown.Node, Peer: slowdown.Peer, Takes: slowdown.Latency, Could: slowdown.Baseline, Disk: slowdown.Disk, Stalled: slowdown.Latency > c.DeliveryTimeout(),
		})
	}
	r.Slow = c.Slowness.Slow()
	r.DiffersFrom = c.Opponents()
	r.Strangers = c.Bootstrap.Strangers()
	r.SnapshotError = errorText(c.Snapshots.Report().Err)
	if expires := c.Bus.CertificateExpires(); !expires.IsZero() {
		r.Certificates = append(r.Certificates, health.Certificate{Name: "--peer-cert or its CA", Expires: expires})
	}
	if add := c.describe.Load(); add != nil {
		(*add)(&r)
	}
	return r
}

// diskFault classifies an error of storage.Health.Unfit.
func diskFault(err error) health.DiskFault {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, storage.ErrFull):
		return health.DiskFull
	case errors.Is(err, storage.ErrStalled):
		return health.DiskStalled
	case errors.Is(err, storage.ErrGone):
		return health.DiskGone
	}
	return health.DiskFailing
}

// askForReport returns the payload of a request for a health report. It lists the members from which this node has no
// recent answer, so that the asked node can say whether it reaches them.
func (c *Checker) askForReport() []byte {
	var e wire.Encoder
	for _, id := range c.Group.MemberIDs() {
		if l := c.Peers.Link(id); id != c.NodeID && (l == nil || l.IsLate(c.ElectionTimeout)) {
			e.String(id)
		}
	}
	return e.Buf
}

func (c *Checker) handleHealthReport(fields *wire.Decoder) bus.RespondFunc {
	var missed []string
	for fields.Left() > 0 && fields.Err == nil {
		missed = append(missed, fields.String())
	}
	return func() ([]byte, error) {
		report := c.healthReport()
		for _, l := range c.Peers.Links(missed) {
			if c.answersNow(l) {
				report.Reaches = append(report.Reaches, l.Peer.NodeID)
			}
		}
		return json.Marshal(report)
	}
}

// answersNow reports whether the member behind a link answers an RPC promptly. It returns false without asking if the
// member's reply to the periodic clock request is already overdue.
func (c *Checker) answersNow(l *bus.Link) bool {
	if l.IsLate(c.ElectionTimeout / 2) {
		return false
	}
	_, err := l.Call(rpc.Term, nil, c.Scaled(overdueTimeout)+2*c.Clocks.RoundTrip(l.Peer.NodeID))
	return err == nil
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
