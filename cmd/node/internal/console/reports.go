package console

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/fleet"
	"holdfast/resp"
)

// FirstBroadcastKind is the lowest kind of broadcast that consoles send; a broadcast's kind is its first byte. Package
// resp numbers its own kinds from 1, and every release ignores a kind that it does not know.
const FirstBroadcastKind byte = 0x80

const (
	askReport = FirstBroadcastKind + iota // asks each node for its report, which it returns as JSON; the latest download may follow
	askLead                               // asks the member whose id follows to take over leadership
)

// Answer handles a broadcast from any node's console, including this one's, and returns the reply. It must not block,
// because the delivery of Pub/Sub messages waits for it.
func (c *Console) Answer(kind byte, body []byte) (answer []byte) {
	switch kind {
	case askReport:
		var theirs *download
		if json.Unmarshal(body, &theirs) == nil {
			c.downloads.adopt(theirs)
		}
		answer, _ = json.Marshal(c.own.Load()) // cannot fail: a report has only types that JSON can encode
		c.refresh()
	case askLead:
		if string(body) == c.Node.Membership().NodeID {
			go c.lead()
		}
	}
	return answer
}

// report is the part of a node's status that only the node itself knows, and sends to the other nodes' consoles. Times
// are Unix milliseconds, and 0 means none.
type report struct {
	ID          string  `json:"id"`
	At          int64   `json:"at"`
	URL         string  `json:"url"`
	Version     string  `json:"version"`
	Lag         uint64  `json:"lag"` // log entries that the node knows to be committed but has not applied
	Commit      uint64  `json:"commit"`
	Memory      int64   `json:"memory"`
	MemoryLimit int64   `json:"memoryLimit"`
	Evicts      bool    `json:"evicts"`
	DiskFree    uint64  `json:"diskFree"`
	DiskSize    uint64  `json:"diskSize"`
	DiskError   string  `json:"diskError"`
	Certificate int64   `json:"certificate"` // the earlier expiry of the node's certificates for clients and for peers
	Backup      *backup `json:"backup"`      // the last backup downloaded from this node; nil if there is none

	Agents []fleet.Row `json:"agents"` // nil in the API if they are unknown, or were not asked for

	Scheduled *scheduled `json:"scheduled"` // the state of the scheduled backups; nil without a schedule

	Latency status.Histogram `json:"latency,omitzero"` // command latencies; sent between nodes, but removed from API responses

	stale bool // the node has not answered the last broadcast
}

type backup struct {
	At    int64  `json:"at"`
	Bytes int64  `json:"bytes"`
	User  string `json:"user"`
}

// refresh rebuilds this node's report in the background, for the next askReport broadcast. Answer cannot build the
// report itself, because Node.Status can wait for a running script, which would delay the delivery of Pub/Sub messages.
func (c *Console) refresh() {
	if c.refreshing.CompareAndSwap(false, true) {
		go func() {
			defer c.refreshing.Store(false)
			c.own.Store(c.report())
		}()
	}
}

func (c *Console) report() *report {
	s := c.Node.Status()
	measures := c.Node.Measures()
	latency := c.Server.CommandLatency()
	r := &report{
		ID:          s.NodeID,
		At:          time.Now().UnixMilli(),
		URL:         c.URL,
		Version:     c.Version,
		Lag:         s.CommitIndex - min(s.AppliedIndex, s.CommitIndex),
		Commit:      s.CommitIndex,
		Memory:      s.Memory.Used,
		MemoryLimit: s.Memory.Limit,
		Evicts:      s.Memory.Policy != "noeviction",
		DiskFree:    measures.DiskFree,
		DiskSize:    measures.DiskSize,
		Latency:     latency.All(),
	}
	if s.DiskErr != nil {
		r.DiskError = s.DiskErr.Error()
	}
	expires := s.CertificateExpires
	if c.Certificate != nil && (expires.IsZero() || c.Certificate().Before(expires)) {
		expires = c.Certificate()
	}
	if !expires.IsZero() {
		r.Certificate = expires.UnixMilli()
	}
	r.Agents = describeAgents(resp.Report(c.Server))
	r.Backup = c.ownDownload()
	if c.Backups != nil {
		r.Scheduled = c.scheduled()
	}
	return r
}

// reportCache caches the reports of all nodes, so that the rate of broadcasts does not depend on the number of open
// console pages.
type reportCache struct {
	mu      sync.Mutex
	at      time.Time
	reports map[string]report // the last report of each member by id, even of a member that is down
	answers int               // how many nodes answered the last broadcast
	traffic *traffic
}

// traffic is the whole cluster's command rate and latency between the nodes' last two reports.
type traffic struct {
	At   int64   `json:"at"`
	Rate float64 `json:"rate"` // commands per second
	P50  float64 `json:"p50"`  // median command latency in milliseconds; P99 has the same unit
	P99  float64 `json:"p99"`
}

const (
	reportInterval = 400 * time.Millisecond
	reportTimeout  = 200 * time.Millisecond // bounds the wait for reports, so that a hung node does not stall the page
	maxTrafficGap  = 5000                   // two reports this many milliseconds or more apart give no traffic figures
)

// collectReports returns the last report of each member by id, and the cluster's traffic since the previous reports, or
// nil if that is unknown. It asks the nodes at most once per reportInterval.
func (c *Console) collectReports(members []status.Member) (map[string]report, *traffic) {
	s := &c.reportCache
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.at) < reportInterval {
		return s.reports, s.traffic
	}
	if time.Since(s.at) > 2*time.Second {
		// Nodes answer a broadcast with the report that they built after the previous broadcast. If that was long ago,
		// their reports are stale, so send an extra broadcast to refresh them.
		c.gather()
		time.Sleep(50 * time.Millisecond)
	}
	s.at = time.Now()
	answers := c.gather()
	reports := map[string]report{}
	for _, m := range members {
		if r, ok := answers[m.ID]; ok {
			reports[m.ID] = r
		} else if r, ok := s.reports[m.ID]; ok {
			r.stale = true
			reports[m.ID] = r
		}
	}
	s.traffic = trafficBetween(s.reports, reports, s.at)
	if len(answers) < s.answers {
		// A node has stopped answering. Report no traffic, because the rate without that node's commands would look
		// like an outage.
		s.traffic = nil
	}
	s.reports, s.answers = reports, len(answers)
	return s.reports, s.traffic
}

// trafficBetween computes the cluster's traffic from two sets of reports, by node id. It sums over the nodes that have
// a report in both sets, less than maxTrafficGap apart, and returns nil if there is no such node.
func trafficBetween(before, after map[string]report, at time.Time) *traffic {
	var t *traffic
	var latency status.Histogram
	for id, r := range after {
		gap := r.At - before[id].At
		if gap <= 0 || gap >= maxTrafficGap {
			continue
		}
		if t == nil {
			t = &traffic{At: at.UnixMilli()}
		}
		since := r.Latency.Since(before[id].Latency)
		t.Rate += float64(since.Count()) * 1000 / float64(gap)
		latency = latency.Plus(since)
	}
	if t != nil {
		t.P50 = latency.Quantile(0.5).Seconds() * 1000
		t.P99 = latency.Quantile(0.99).Seconds() * 1000
	}
	return t
}

func (c *Console) gather() map[string]report {
	ctx, cancel := context.WithTimeout(c.ctx, reportTimeout)
	defer cancel()
	reports := map[string]report{}
	known, _ := json.Marshal(c.latestDownload())
	for _, answer := range c.Node.Broadcast(ctx, append([]byte{askReport}, known...)) {
		var r report
		if err := json.Unmarshal(answer, &r); err == nil && r.ID != "" {
			reports[r.ID] = r
			c.downloads.adoptFrom(r)
		}
	}
	return reports
}
