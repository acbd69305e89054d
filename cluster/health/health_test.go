package health

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// well returns the facts that a has collected about the voters a, b, c and so on. It leads, and all is well.
func well(voters int) *Facts {
	f := &Facts{Now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), Self: "a", Leader: "a"}
	for i := range voters {
		f.Members = append(f.Members, Member{ID: string(rune('a' + i)), Voter: true, Linked: true, Answers: true, Stores: true, Report: Report{Uptime: time.Hour}})
	}
	return f
}

func (m *Member) kill() { m.Linked, m.Answers = false, false }

func (m *Member) fillDisk() { m.Unfit, m.DiskError = true, "the disk is full" }

func (m *Member) expire(at time.Time) { m.Certificates = []Certificate{{"--tls-cert", at}} }

func TestJudge(t *testing.T) {
	for _, test := range []struct {
		change    func(f *Facts, a, b, c *Member)
		findings  string // level:cause:node
		tolerated int
		summary   string
	}{
		{func(f *Facts, a, b, c *Member) {}, "", 1, "Healthy: a leads, and any 1 of the 3 voters can fail."},
		{func(f *Facts, a, b, c *Member) { f.Members = f.Members[:1] }, "", 0, "survives no failure"},
		{func(f *Facts, a, b, c *Member) { f.Members, f.WriteError = nil, "no" }, "critical:not_joined:", -1, "not joined"},

		{func(f *Facts, a, b, c *Member) { b.kill() }, "warning:member_down:b", 0, "b is down; the others keep serving. One more failure stops the cluster."},
		{func(f *Facts, a, b, c *Member) { b.Answers = false }, "warning:member_silent:b", 0, "does not answer. One more failure"},
		{func(f *Facts, a, b, c *Member) { b.Stores = false }, "warning:member_behind:b", 0, "b does not keep up"},
		{func(f *Facts, a, b, c *Member) { b.Lag = 20_000 }, "warning:member_behind:b", 0, "20000 entries behind"},
		{func(f *Facts, a, b, c *Member) { b.Stopping = true }, "warning:member_stopping:b", 0, "b is stopping"},
		{func(f *Facts, a, b, c *Member) { b.ThrottlesHandshakes = true }, "warning:handshakes_throttled:b", 1, "b has throttled TLS handshakes"},
		{func(f *Facts, a, b, c *Member) { b.Unheard = []string{"a"} }, "warning:member_cut_off:b", 0, "with the leader a"},
		{func(f *Facts, a, b, c *Member) { a.Unheard = []string{"b"} }, "warning:member_cut_off:b", 0, "with the leader a"},
		{func(f *Facts, a, b, c *Member) { c.Unheard = []string{"b"} }, "warning:link_down:b", 0, "b has no contact with c"},
		{func(f *Facts, a, b, c *Member) { b.Diverged, b.Unfit = true, true }, "critical:diverged:b", 0, "b is quarantined"},

		{func(f *Facts, a, b, c *Member) { b.kill(); b.Joining = true }, "warning:member_down:b", 0, "waits to be admitted"},
		{func(f *Facts, a, b, c *Member) { b.kill(); b.Stale = "old copy" }, "critical:two_histories:b", 0, "b may serve old data (old copy)"},
		{func(f *Facts, a, b, c *Member) { b.Unfit, b.Forked = true, "no" }, "critical:two_histories:b", 0, "b has committed entries that a leader lacks"},

		{func(f *Facts, a, b, c *Member) { f.Members, f.OldCopy = nil, "old" }, "critical:two_histories:a critical:not_joined:", -1, "a ran from an old copy"},
		{func(f *Facts, a, b, c *Member) { b.kill(); b.Joining, b.Rejoins = true, true }, "warning:member_down:b", 0, "waits to be admitted"},
		{func(f *Facts, a, b, c *Member) { b.kill(); c.kill(); b.Rejoins, f.WriteError = true, "no" },
			"critical:two_histories:b critical:no_quorum: warning:member_down:b warning:member_down:c", -1, "b ran from an old copy"},
		{func(f *Facts, a, b, c *Member) { b.Unfit, b.DiskFault = true, DiskGone }, "critical:disk_unfit:b", 0, "The data directory of b was deleted"},

		{func(f *Facts, a, b, c *Member) { b.kill(); b.OutOfReach = true }, "warning:member_down:b", 0, "b is down or unreachable"},
		{func(f *Facts, a, b, c *Member) { b.kill(); c.Reaches = []string{"b"} }, "warning:link_down:b", 0, "a has no contact with b, which answers c"},
		{func(f *Facts, a, b, c *Member) { b.kill(); f.Leader, c.Leader, c.Reaches = "", "b", []string{"b"} },
			"critical:member_cut_off:a warning:link_down:b", 0, "according to c is b"},
		{func(f *Facts, a, b, c *Member) { a.Limps = []Limp{{Node: "b", Disk: true}} }, "warning:member_slow:b", 1, "b is degraded: a write to its disk"},
		{func(f *Facts, a, b, c *Member) { c.Limps = []Limp{{Node: "b", Peer: "c"}} }, "warning:link_slow:b", 1, "between b and c"},
		{func(f *Facts, a, b, c *Member) { a.Leader, c.Limps = "a", []Limp{{Node: "b"}} }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { b.kill(); a.Limps = []Limp{{Node: "b"}} }, "warning:member_down:b", 0, "b is down"},

		{func(f *Facts, a, b, c *Member) { f.WriteError = "late" }, "critical:write_failed:", 0, "A test write at a failed: late."},
		{func(f *Facts, a, b, c *Member) { f.Leader, f.WriteError = "", "no" }, "critical:no_leader:", 0, "electing"},
		{func(f *Facts, a, b, c *Member) {
			f.Leader, f.WriteError, b.Report, c.Report = "", "no", Report{}, Report{}
		},
			"critical:member_cut_off:a", 0, "a knows no leader"},
		{func(f *Facts, a, b, c *Member) { b.kill(); c.Answers, f.WriteError = false, "no" },
			"critical:no_quorum: warning:member_down:b warning:member_silent:c", -1, "reaches 1 of 3 voters"},
		{func(f *Facts, a, b, c *Member) { b.fillDisk(); c.fillDisk(); f.Leader, f.WriteError = "", "no" },
			"critical:no_quorum: critical:disk_unfit:b critical:disk_unfit:c", -1, "writes fail. The disk of b fails: the disk is full."},

		{func(f *Facts, a, b, c *Member) { b.fillDisk() }, "critical:disk_unfit:b", 0, "The disk of b fails: the disk is full."},
		{func(f *Facts, a, b, c *Member) { b.Unfit, b.Report = true, Report{} }, "critical:disk_unfit:b", 0, "full, stalled or gone"},
		{func(f *Facts, a, b, c *Member) { b.NoRoom = true }, "critical:disk_unfit:b", 0, "The disk of b is full."},
		{func(f *Facts, a, b, c *Member) { b.DiskFree, b.DiskSize = 1, 100 }, "warning:disk_nearly_full:b", 1, "nearly full"},
		{func(f *Facts, a, b, c *Member) { b.DiskFree, b.DiskSize = 5<<30, 1<<40 }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { b.DiskFree, b.DiskSize, f.Memory.Used = 5<<30, 1<<40, 3<<30 }, "warning:disk_nearly_full:b", 1, "nearly full"},
		{func(f *Facts, a, b, c *Member) { b.SnapshotError = "no room" }, "warning:snapshot_failed:b", 1, "no room"},

		{func(f *Facts, a, b, c *Member) { f.Memory = Memory{Used: 85, Limit: 100} }, "warning:memory_nearly_full:", 1, "85% full"},
		{func(f *Facts, a, b, c *Member) { f.Memory = Memory{Used: 100, Limit: 100, Evicts: true} }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { f.Memory = Memory{Used: 101, Limit: 100, Refuses: true} }, "critical:memory_full:", 1, "OOM"},
		{func(f *Facts, a, b, c *Member) { f.Memory = Memory{Evicts: true, Refuses: true} }, "critical:memory_full:", 1, "no key may be evicted"},

		{func(f *Facts, a, b, c *Member) { b.expire(f.Now.Add(15 * day)) }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { b.expire(f.Now.Add(2 * day)) }, "warning:certificate_expiring:b", 1, "14 days: --tls-cert"},
		{func(f *Facts, a, b, c *Member) { b.expire(f.Now.Add(time.Hour)) }, "warning:certificate_last_day:b", 1, "within a day"},
		{func(f *Facts, a, b, c *Member) { b.kill(); c.expire(f.Now) }, "critical:certificate_expired:c warning:member_down:b", 0, "has expired"},
		{func(f *Facts, a, b, c *Member) { b.RefusedFiles = []string{"no key"} }, "warning:reload_refused:b", 1, "no key"},

		{func(f *Facts, a, b, c *Member) { b.Skew = -900 * time.Millisecond }, "warning:clock_skew:b", 1, "-900 ms"},
		{func(f *Facts, a, b, c *Member) { f.LogAhead = time.Hour }, "critical:log_clock_ahead:", 1, "no key expires"},
		{func(f *Facts, a, b, c *Member) { f.Disputed = true }, "critical:disputed:", 1, "states differ"},

		{func(f *Facts, a, b, c *Member) { a.Backups = &Backups{Last: f.Now, Error: "refused"} }, "warning:backup_failed:", 1, "backup failed"},
		{func(f *Facts, a, b, c *Member) { a.Backups = &Backups{Every: time.Hour} }, "warning:backup_overdue:", 1, "a backup of its own yet"},
		{func(f *Facts, a, b, c *Member) {
			a.Backups = &Backups{Every: time.Hour, Last: f.Now.Add(-100 * time.Minute)}
		}, "warning:backup_overdue:", 1, "is 1 h 40 min old, although one is due every 1 h."},
		{func(f *Facts, a, b, c *Member) { a.Backups, a.Uptime = &Backups{Every: time.Hour}, time.Second }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { c.Backups = &Backups{Every: time.Hour} }, "warning:backup_overdue:", 1, "a backup of its own yet"},
		{func(f *Facts, a, b, c *Member) { b.Backups = &Backups{Last: f.Now, Unseen: "gone"} }, "warning:backup_missing:b", 1, "b cannot find"},
		{func(f *Facts, a, b, c *Member) { a.Backups = &Backups{Last: f.Now, Lost: Incident{f.Now, "x.rdb"}} }, "warning:backup_missing:", 1, "x.rdb"},
		{func(f *Facts, a, b, c *Member) {
			a.Backups = &Backups{Last: f.Now, Lost: Incident{At: f.Now.Add(-day)}}
		}, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { a.Backups = &Backups{Last: f.Now, Retention: "locked"} }, "warning:retention_failed:", 1, "cannot be removed"},
		{func(f *Facts, a, b, c *Member) {
			a.Backups = &Backups{Last: f.Now, Archive: &Archive{Lag: time.Second}}
		}, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) {
			a.Backups = &Backups{Last: f.Now, Archive: &Archive{Lag: time.Minute}}
		}, "warning:archive_behind:", 1, "1 min behind"},
		{func(f *Facts, a, b, c *Member) {
			a.Backups = &Backups{Last: f.Now, Archive: &Archive{Gap: Incident{f.Now, "at noon"}}}
		}, "warning:archive_gap:", 1, "at noon"},
		{func(f *Facts, a, b, c *Member) { b.Ignored = []string{"x is ignored"} }, "warning:setting_ignored:b", 1, "x is ignored"},

		{func(f *Facts, a, b, c *Member) { f.Sessions.LastEvicted = f.Now.Add(-time.Minute) }, "warning:sessions_evicted:", 1, "evicted"},
		{func(f *Facts, a, b, c *Member) { f.Sessions.LastAnonymousEvicted = f.Now.Add(-time.Minute) }, "warning:anonymous_sessions_evicted:", 1, "Anonymous"},
		{func(f *Facts, a, b, c *Member) { f.Sessions.LastEvicted = f.Now.Add(-time.Hour) }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) {
			f.Sessions = Sessions{Unreadable: 3, Misfits: []Misfit{{"s:", "is odd"}}}
		},
			"warning:policy_misfit: warning:sessions_unreadable:", 1, `"s:" is odd`},

		{func(f *Facts, a, b, c *Member) { a.Settings = map[string]string{"new": "1"} }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) {
			a.Settings, c.Settings = map[string]string{"to": "/b"}, map[string]string{"to": ""}
		},
			"warning:settings_differ:", 1, "--to: a has /b, c has none."},
		{func(f *Facts, a, b, c *Member) {
			a.Secrets, b.Secrets, c.Secrets = map[string]string{"pass": "x"}, map[string]string{"pass": "y"}, map[string]string{"pass": "x"}
		}, "warning:settings_differ:", 1, "--pass: a has value 1, b has value 2, c has value 1."},

		{func(f *Facts, a, b, c *Member) { f.HeldBackBy = []string{"b"} }, "", 1, "Healthy"},
		{func(f *Facts, a, b, c *Member) { f.HeldBackBy, a.Uptime = []string{"b"}, 2*day }, "warning:version_held_back:", 1, "by b"},
	} {
		f := well(3)
		test.change(f, &f.Members[0], &f.Members[1], &f.Members[2])
		v := f.Judge()
		var findings []string
		for _, found := range v.Findings {
			findings = append(findings, fmt.Sprintf("%s:%s:%s", found.Level, found.Cause, found.Node))
			if found.Remedy == "" {
				t.Errorf("%s has no remedy", found.Cause)
			}
		}
		if got := strings.Join(findings, " "); got != test.findings || f.FailuresTolerated() != test.tolerated || !strings.Contains(v.Summary, test.summary) {
			t.Errorf("got [%s], %d, %q; want [%s], %d, %q", got, f.FailuresTolerated(), v.Summary, test.findings, test.tolerated, test.summary)
		}
		if !strings.HasPrefix(test.findings+"ok", string(v.Level)) {
			t.Errorf("[%s] has the level %s", test.findings, v.Level)
		}
	}
}

func TestMayStop(t *testing.T) {
	for _, test := range []struct {
		name   string
		voters int
		change func(f *Facts, m []Member)
		may    string // ids
		reason string // about a
	}{
		{"any one of three", 3, func(*Facts, []Member) {}, "abc", "2 of the 3 voters acknowledge"},
		{"not the only voter", 1, func(*Facts, []Member) {}, "", "the only voter"},
		{"neither of two", 2, func(*Facts, []Member) {}, "", "1 of the 2 voters would"},
		{"a non-voter", 2, func(_ *Facts, m []Member) { m[1].Voter = false }, "b", "the only voter"},
		{"only the one that hangs", 3, func(_ *Facts, m []Member) { m[2].Answers = false }, "c", "(c: silent)"},
		{"only the one that is stopping already", 3, func(_ *Facts, m []Member) { m[1].Stopping = true }, "b", "(b: stopping)"},
		{"a second one of five", 5, func(_ *Facts, m []Member) { m[4].kill() }, "abcde", "3 of the 5"},
		{"not the leader that joins the others", 3, func(_ *Facts, m []Member) { m[1].Unheard = []string{"c"} }, "bc", "do not all reach each other"},
		{"none at a node that may be the one that is cut off", 3, func(f *Facts, m []Member) {
			m[1].kill()
			m[2].kill()
			f.WriteError = "no leader"
		}, "", "cannot tell"},
	} {
		f, may := well(test.voters), ""
		test.change(f, f.Members)
		for _, id := range "abcdez" {
			if yes, _ := f.MayStop(string(id)); yes {
				may += string(id)
			}
		}
		if _, reason := f.MayStop("a"); may != test.may || !strings.Contains(reason, test.reason) {
			t.Errorf("%s: got %q and %q, want %q and %q", test.name, may, reason, test.may, test.reason)
		}
	}
}

// The results agree with each other and with a search of all subsets, whatever is broken.
func TestRandomFacts(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		f := randomFacts(dice)
		v, tolerated := f.Judge(), f.FailuresTolerated()
		if got, want := max(tolerated, 0), searchTolerated(f); got != want {
			t.Fatalf("%d failures are tolerated, want %d: %+v", got, want, f)
		}
		if f.WriteError != "" && v.Level != Critical {
			t.Fatalf("writes fail, and the level is %s: %+v", v.Level, f)
		}
		for _, m := range f.Members {
			if yes, why := f.MayStop(m.ID); !yes && tolerated > 0 || yes && m.Voter && !survives(f, 1<<(m.ID[0]-'a')) {
				t.Fatalf("%d failures are tolerated, and MayStop says %q: %+v", tolerated, why, f)
			}
			if v.Level == OK && !f.Acknowledges(m) {
				t.Fatalf("%s is %s in a healthy cluster: %+v", m.ID, f.State(m), f)
			}
		}
	}
}

func randomFacts(dice *rand.Rand) *Facts {
	f := well(1 + dice.IntN(6))
	anyone := func() *Member { return &f.Members[dice.IntN(len(f.Members))] }
	f.Leader = anyone().ID
	for range dice.IntN(5) {
		switch m, other := anyone(), anyone(); dice.IntN(12) {
		case 0:
			m.kill()
		case 1:
			m.fillDisk()
		case 2:
			m.Stores = false
		case 3:
			m.Voter = m.ID == f.Leader
		case 4:
			f.WriteError = "late"
		default:
			if m != other {
				m.Unheard = append(m.Unheard, other.ID)
			}
		}
	}
	return f
}

// searchTolerated returns the size of the smallest set of failures that ends writes, minus one, but at least 0.
func searchTolerated(f *Facts) int {
	smallest := len(f.Members)
	for failed := range uint(1) << len(f.Members) {
		if bits.OnesCount(failed) < smallest && !survives(f, failed) {
			smallest = bits.OnesCount(failed)
		}
	}
	return max(smallest-1, 0)
}

// survives reports whether a quorum is left that has the leader, or whose voters all reach each other. failed has a bit for
// each member.
func survives(f *Facts, failed uint) bool {
	for set := range uint(1) << len(f.Members) {
		if set&failed != 0 {
			continue
		}
		var chosen []Member
		for i, m := range f.Members {
			if set&(1<<i) != 0 && m.Voter && f.Acknowledges(m) {
				chosen = append(chosen, m)
			}
		}
		led := slices.ContainsFunc(chosen, func(m Member) bool { return m.ID == f.Leader })
		apart := slices.ContainsFunc(chosen, func(a Member) bool {
			return slices.ContainsFunc(chosen, func(b Member) bool { return slices.Contains(a.Unheard, b.ID) })
		})
		if f.WriteError == "" && len(chosen) >= f.quorum() && (led || !apart) {
			return true
		}
	}
	return false
}

// The remedy fits the fault, whether one disk has it or a majority.
func TestDiskRemedies(t *testing.T) {
	for fault, want := range map[DiskFault]string{
		DiskFull: "Free space", DiskGone: "move it back", DiskStalled: "throttled", DiskFailing: "read-only", "": "node's log",
	} {
		f := well(3)
		for i := range 2 {
			m := &f.Members[i+1]
			m.Unfit, m.DiskError, m.DiskFault = true, "an error", fault
			for _, finding := range f.Judge().Findings {
				if !strings.Contains(finding.Remedy, want) {
					t.Errorf("%s, with %d disks %q: got %q, want %q in it", finding.Cause, i+1, fault, finding.Remedy, want)
				}
			}
		}
	}
}
