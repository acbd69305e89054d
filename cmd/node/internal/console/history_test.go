package console

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"holdfast/cluster/status"
)

// playedCluster feeds histories with the rounds of three nodes, in which the test decides what happens.
type playedCluster struct {
	totals   map[string]sample
	sessions tally
}

const noon = 1_800_000_000_000 // the start of a minute

func newPlayedCluster() *playedCluster {
	return &playedCluster{totals: map[string]sample{"n1": {}, "n2": {}, "n3": {}}, sessions: tally{At: noon}}
}

// serve lets one interval pass in which each node answers a number of commands with the given latency.
func (p *playedCluster) serve(commands int64, latency time.Duration) {
	p.sessions.At += sampleInterval.Milliseconds()
	for id, s := range p.totals {
		s.Latency.Counts[status.Bucket(latency)] += commands
		p.totals[id] = s
	}
}

// round returns a round in which every answer has the given minutes.
func (p *playedCluster) round(minutes ...minute) round {
	r := round{sessions: p.sessions, members: 3, samples: map[string]sample{}}
	r.sessions.Causes = maps.Clone(p.sessions.Causes)
	for id, s := range p.totals {
		s.At, s.Minutes = p.sessions.At, minutes
		r.samples[id] = s
	}
	return r
}

// run serves 3,000 fast commands per second for a duration, and records that in the histories.
func (p *playedCluster) run(d time.Duration, histories ...*history) {
	for range d / sampleInterval {
		p.serve(10_000, time.Millisecond)
		for _, h := range histories {
			h.add(p.round())
		}
	}
}

func (p *playedCluster) newHistory() *history {
	h := &history{}
	h.add(p.round())
	return h
}

// Waiting clients send few commands, so they are far less than 1 % of the minute's.
func TestHistoryKeepsSlowSpellForOneDay(t *testing.T) {
	p := newPlayedCluster()
	h := p.newHistory()
	p.run(20*time.Second, h)
	for range 4 {
		p.serve(30, 400*time.Millisecond)
		h.add(p.round())
	}
	p.run(23*time.Hour, h)
	all := h.between(0, p.sessions)
	if all[0].P50 < 250 || all[0].P99 < 250 || math.Abs(all[0].Rate-1006) > 1 || all[1].P99 > 1 || all[1].Rate != 3000 {
		t.Errorf("the slow minute is %+v, and the next %+v", all[0], all[1])
	}
	p.run(2*time.Hour, h)
	if all = h.between(0, p.sessions); len(all) != keptMinutes || all[0].P99 > 1 {
		t.Errorf("%d minutes are kept, the first %+v", len(all), all[0])
	}
}

func TestHistoryShowsSlowWritesAmongFastReads(t *testing.T) {
	p := newPlayedCluster()
	h := p.newHistory()
	var writes status.Histogram
	writes.Counts[status.Bucket(400*time.Millisecond)] = 30
	p.totals["n1"] = sample{Latency: writes, Writes: writes}
	p.run(2*time.Minute, h)
	if all := h.completed(0); all[0].P99 > 1 || all[0].WriteP99 < 250 || all[1].WriteP99 != 0 {
		t.Errorf("got %+v", all)
	}
}

func TestHistoryLeavesOutWhatItDoesNotKnow(t *testing.T) {
	for name, miss := range map[string]func(*playedCluster, *history){
		"the process was stopped": func(p *playedCluster, h *history) { p.run(3 * time.Minute) },
		"the majority was lost": func(p *playedCluster, h *history) {
			p.run(20 * time.Second)
			h.interrupt()
		},
	} {
		p := newPlayedCluster()
		h := p.newHistory()
		p.run(time.Minute, h)
		miss(p, h)
		p.sessions.Logins = 5000 // the node catches up
		p.run(2*time.Minute, h)
		for _, m := range h.completed(0) {
			if m.Rate != 3000 || m.Logins != 0 {
				t.Errorf("%s: got %+v", name, m)
			}
		}
	}
}

func TestHistoryThroughResetsAndMissingNodes(t *testing.T) {
	p := newPlayedCluster()
	p.totals["n1"] = sample{Errors: 900}
	h := p.newHistory()
	p.run(time.Minute, h)
	p.totals["n1"] = sample{Errors: 60} // restarted
	p.run(time.Minute, h)
	delete(p.totals, "n3")
	p.run(time.Minute, h)
	all := h.completed(0)
	if m := all[1]; m.Rate != 3000 || m.Errors != 1 || m.Missing != 0 {
		t.Errorf("with a restart: %+v", m)
	}
	if m := all[2]; m.Rate != 2000 || m.Missing != 1 {
		t.Errorf("without a node: %+v", m)
	}
	delete(p.totals, "n2")
	p.run(time.Minute, h)
	if m := h.completed(0)[3]; m.Rounds != 0 {
		t.Errorf("without most nodes: %+v", m)
	}
	p.sessions.At = noon
	p.run(10*time.Second, h)
	if all = h.between(0, p.sessions); len(all) != 1 {
		t.Errorf("after the clock was set back: %+v", all)
	}
}

func TestRestartedNodeAdoptsHistory(t *testing.T) {
	p := newPlayedCluster()
	survivor := p.newHistory()
	p.sessions.Causes = map[string]int64{"revoke": 7}
	p.run(150*time.Second, survivor)
	restarted := &history{}
	restarted.add(p.round(survivor.completed(0)...))
	p.run(time.Minute, survivor, restarted)
	survivor.add(p.round(restarted.completed(0)...))
	restarted.add(p.round(survivor.completed(noon + 2*minuteMillis)...))
	for _, h := range []*history{survivor, restarted} {
		all := h.completed(0)
		isPartial := func(m minute) bool { return m.Samples != 18 }
		if len(all) != 3 || slices.ContainsFunc(all, isPartial) || all[0].Causes["revoke"] != 7 {
			t.Errorf("got %+v, want three whole minutes", all)
		}
	}
}

func TestHistoryShowsSessionsAtOnce(t *testing.T) {
	p := newPlayedCluster()
	h := p.newHistory()
	p.sessions.Logins, p.sessions.Causes = 2, map[string]int64{"cap": 1}
	p.run(10*time.Second, h)
	now := tally{At: p.sessions.At + 1, Logins: 5, Dropped: 1, Causes: map[string]int64{"cap": 3, "idle": 1}}
	for range 2 { // reading must not change the history
		all := h.between(0, now)
		if m := all[0]; len(all) != 1 || m.Logins != 5 || m.Dropped != 1 || !maps.Equal(m.Causes, now.Causes) {
			t.Errorf("got %+v", all)
		}
	}
}

// Without a session policy nothing is counted, which is not the same as no login.
func TestHistorySaysHowLongSessionsWereCounted(t *testing.T) {
	p := newPlayedCluster()
	h := p.newHistory()
	p.run(80*time.Second, h)
	p.sessions.hasPolicy = true
	p.run(2*time.Minute, h)
	var counted []int64
	for _, m := range h.completed(0) {
		counted = append(counted, m.Counted)
	}
	if want := []int64{0, 30_000, 60_000}; !slices.Equal(counted, want) {
		t.Errorf("got %v, want %v", counted, want)
	}
}

func TestMinutesOfOlderReleaseCountIfTheyHaveLogins(t *testing.T) {
	older := sample{Minutes: []minute{{Rounds: 6}, {tally: tally{Logins: 1}, Rounds: 6}}}
	if got := older.countedMinutes(); got[0].Counted != 0 || got[1].Counted != minuteMillis {
		t.Errorf("got %+v", got)
	}
}
