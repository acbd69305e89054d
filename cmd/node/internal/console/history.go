package console

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"holdfast/cluster/status"
)

// history holds the whole cluster's traffic and session counts for each minute of the last day, in this node's memory.
//
// Every node keeps one, from rounds in which it polls all nodes for their running totals. These rules keep it true:
//
//  1. A minute has the highest latencies of its rounds. Clients send few commands while they wait, so a percentile of
//     the whole minute would hide a slow spell behind the fast commands around it. For the same reason, writes have a
//     percentile of their own: on slow disks, they can fall below 1 % of all commands.
//  2. Time in which the node did not run or reached no majority is left out, and not recorded as zero. Time without a
//     session policy has traffic, but is left out of minute.Counted.
//  3. A node adopts another node's version of a minute if that is based on more samples. The history therefore survives
//     a rolling restart, and is lost only when all nodes are down at once.
type history struct {
	mu      sync.Mutex
	minutes []minute // oldest first; at most keptMinutes
	last    *round   // the previous round; nil if the next one only sets the baseline
}

const (
	keptMinutes    = 24 * 60
	minuteMillis   = 60_000
	sampleInterval = 10 * time.Second
	maxSampleGap   = 35_000 // two samples this many milliseconds or more apart are not compared
)

// minute is one point of the history. Its tally has the time at which it began, and its session counts.
type minute struct {
	tally
	Rate     float64 `json:"rate"`     // mean number of commands per second
	Errors   float64 `json:"errors"`   // mean number of failed or rejected commands per second
	P50      float64 `json:"p50"`      // the highest median latency of the minute's rounds, in milliseconds
	P99      float64 `json:"p99"`      // the highest 99th percentile of the minute's rounds, in milliseconds
	WriteP99 float64 `json:"writeP99"` // like P99, for write commands alone

	Rounds  int `json:"rounds"`  // number of rounds with traffic figures, normally six
	Samples int `json:"samples"` // number of nodes' samples in those rounds
	Missing int `json:"missing"` // the most members whose traffic one of the rounds lacks

	Counted int64 `json:"counted"` // the milliseconds that the tally covers: those in which the node recorded, and a session policy was set
}

// round is the result of one poll of all nodes.
type round struct {
	sessions tally             // this node's running session totals, with the time of the round
	members  int               // how many nodes should have answered
	samples  map[string]sample // by node id
}

// sample is a node's answer to pollSample.
type sample struct {
	At      int64            `json:"at"` // by the answering node's clock, in Unix milliseconds
	Latency status.Histogram `json:"latency"`
	Writes  status.Histogram `json:"writes"` // the part of Latency that is of write commands
	Errors  int64            `json:"errors"`
	Minutes []minute         `json:"minutes"` // the completed minutes that the question asks for

	HasCounted bool      `json:"hasCounted"` // the minutes have the field Counted, which release 0.6.0 lacks
	Download   *download `json:"download"`   // see downloads
}

// add records what has happened between the previous round and this one.
func (h *history) add(now round) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.continues(now.sessions.At) {
		m := h.minuteOf(h.last.sessions.At)
		m.addSessions(h.last.sessions, now.sessions)
		m.addTraffic(*h.last, now)
	}
	for id, s := range now.samples {
		h.adopt(s.countedMinutes(), now.sessions.At)
		s.Minutes = nil
		now.samples[id] = s
	}
	h.last = &now
	h.minutes = h.minutes[h.search(startOfMinute(now.sessions.At)-(keptMinutes-1)*minuteMillis):]
	h.minutes = h.minutes[:h.search(now.sessions.At+1)] // drop the future, in case the clock was set back
}

// interrupt leaves the time from the previous round until the next one out of the history.
func (h *history) interrupt() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = nil
}

// continues reports whether a reading at the given time can be compared with the previous round.
func (h *history) continues(at int64) bool {
	return h.last != nil && at >= h.last.sessions.At && at-h.last.sessions.At < maxSampleGap
}

// addSessions adds the logins and endings between two readings of the running totals.
func (m *minute) addSessions(before, after tally) {
	m.tally = m.plus(after.since(before))
	if before.hasPolicy && after.hasPolicy {
		m.Counted += after.At - before.At
	}
}

// countedMinutes returns the sample's minutes. Those of release 0.6.0 do not say whether a session policy was set, so their
// rounds count as observed only if they have counted something.
func (s sample) countedMinutes() []minute {
	minutes := slices.Clone(s.Minutes)
	for i, m := range minutes {
		if !s.HasCounted && m.Logins+m.Endings+m.Dropped > 0 {
			minutes[i].Counted = int64(m.Rounds) * sampleInterval.Milliseconds()
		}
	}
	return minutes
}

// addTraffic adds the commands between two rounds, at the nodes that have answered both, if those are most of them.
func (m *minute) addTraffic(before, after round) {
	var latency, writes status.Histogram
	var rate, errors float64
	samples := 0
	for id, s := range after.samples {
		earlier := before.samples[id]
		gap := s.At - earlier.At
		if gap <= 0 || gap >= maxSampleGap {
			continue
		}
		added := s.Latency.Since(earlier.Latency)
		latency = latency.Plus(added)
		writes = writes.Plus(s.Writes.Since(earlier.Writes))
		rate += perSecond(added.Count(), gap)
		errors += perSecond(increase(earlier.Errors, s.Errors), gap)
		samples++
	}
	if 2*samples <= after.members {
		return // as early in an upgrade, when the rate of the nodes that answer would look like an outage
	}
	m.Rounds++
	m.Samples += samples
	m.Missing = max(m.Missing, after.members-samples)
	m.Rate = rounded(m.Rate + (rate-m.Rate)/float64(m.Rounds))
	m.Errors = rounded(m.Errors + (errors-m.Errors)/float64(m.Rounds))
	m.P50 = max(m.P50, rounded(latency.Quantile(0.5).Seconds()*1000))
	m.P99 = max(m.P99, rounded(latency.Quantile(0.99).Seconds()*1000))
	m.WriteP99 = max(m.WriteP99, rounded(writes.Quantile(0.99).Seconds()*1000))
}

// adopt takes over those of another node's minutes that are over, and that this node knows less well.
func (h *history) adopt(minutes []minute, now int64) {
	for _, theirs := range minutes {
		if theirs.At >= startOfMinute(now) || theirs.Samples <= 0 {
			continue
		}
		if ours := h.minuteOf(theirs.At); theirs.Samples > ours.Samples {
			*ours = theirs
		}
	}
}

// minuteOf returns the minute that contains a time, and inserts an empty one if there is none.
func (h *history) minuteOf(at int64) *minute {
	start := startOfMinute(at)
	i := h.search(start)
	if i == len(h.minutes) || h.minutes[i].At != start {
		h.minutes = slices.Insert(h.minutes, i, minute{tally: tally{At: start}})
	}
	return &h.minutes[i]
}

// search returns the index of the first minute that begins at or after a time.
func (h *history) search(at int64) int {
	i, _ := slices.BinarySearchFunc(h.minutes, at, func(m minute, at int64) int { return cmp.Compare(m.At, at) })
	return i
}

// completed returns the minutes that begin at or after since, and to which no further round will be added.
func (h *history) completed(since int64) []minute {
	h.mu.Lock()
	defer h.mu.Unlock()
	end := len(h.minutes)
	if h.last != nil {
		end = h.search(startOfMinute(h.last.sessions.At))
	}
	return slices.Clone(h.minutes[min(h.search(since), end):end])
}

// between returns the minutes that begin at or after since, oldest first. now has the current session totals, so that the
// last minute includes what has happened since the previous round.
func (h *history) between(since int64, now tally) []minute {
	h.mu.Lock()
	defer h.mu.Unlock()
	shown := history{minutes: append([]minute{}, h.minutes[h.search(since):]...)}
	if h.continues(now.At) && startOfMinute(h.last.sessions.At) >= since {
		shown.minuteOf(h.last.sessions.At).addSessions(h.last.sessions, now)
	}
	return shown.minutes
}

func startOfMinute(at int64) int64 { return at - at%minuteMillis }

func perSecond(count, millis int64) float64 { return float64(count) * 1000 / float64(millis) }

// increase returns by how much a counter has risen, or its new value if it was reset in between.
func increase(before, after int64) int64 {
	if after < before {
		return after
	}
	return after - before
}

// rounded keeps three decimals, which halves the size of a day in JSON.
func rounded(x float64) float64 { return math.Round(x*1000) / 1000 }
