package resp

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/fsm"
)

// latencyEvents has the events whose duration has reached latency-monitor-threshold. There are few kinds of events, and
// each kind keeps a limited number of samples.
type latencyEvents struct {
	mu     sync.Mutex
	events map[string]*latencyEvent // keyed by the event's name
}

const latencySamples = 160

// latencyEvent is the history of one kind of latency event. It keeps one sample for each second, with the longest
// duration in that second.
type latencyEvent struct {
	samples []latencySample // oldest first; at most latencySamples
	longest time.Duration   // the longest duration ever, including samples that were dropped
}

type latencySample struct {
	second int64 // when the event happened, in Unix seconds
	took   time.Duration
}

// commandEvent returns the name of the latency event for a slow command. As in Redis, that is "fast-command" for a
// command with the flag Fast, and "command" for any other.
func commandEvent(r *row) string {
	if r.Flags&fsm.Fast != 0 {
		return "fast-command"
	}
	return "command"
}

// Took records how long something other than a command took, for LATENCY, if that reaches latency-monitor-threshold.
func (s *Server) Took(event string, took time.Duration) {
	if least := s.settings.Load().latencyThreshold; least > 0 && took.Milliseconds() >= least {
		s.activity.latency.add(event, took, time.Now())
	}
}

func (l *latencyEvents) add(event string, took time.Duration, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.events[event]
	if e == nil {
		if l.events == nil {
			l.events = map[string]*latencyEvent{}
		}
		e = &latencyEvent{}
		l.events[event] = e
	}
	e.longest = max(e.longest, took)
	if n := len(e.samples); n > 0 && e.samples[n-1].second == now.Unix() {
		e.samples[n-1].took = max(e.samples[n-1].took, took)
		return
	} else if n == latencySamples {
		e.samples = slices.Delete(e.samples, 0, 1)
	}
	e.samples = append(e.samples, latencySample{now.Unix(), took})
}

// names returns the names of the events, sorted. The caller holds mu.
func (l *latencyEvents) names() []string { return slices.Sorted(maps.Keys(l.events)) }

const (
	graphColumns = 80
	graphRows    = 4
)

// graph draws the reply to LATENCY GRAPH: a column for each sample, with its age below. A column's height shows the
// sample's duration, on a logarithmic scale from the shortest to the longest.
func (e *latencyEvent) graph(name string, now time.Time) string {
	samples := e.samples[max(0, len(e.samples)-graphColumns):]
	low, high := samples[0].took, samples[0].took
	for _, s := range samples {
		low, high = min(low, s.took), max(high, s.took)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n%s\n", name,
		high.Milliseconds(), low.Milliseconds(), e.longest.Milliseconds(), strings.Repeat("-", graphColumns))
	lines := make([][]byte, graphRows+4)
	for i, s := range samples {
		height := graphRows
		if high > low {
			height = 1 + int(math.Log1p(float64(s.took-low))/math.Log1p(float64(high-low))*(graphRows-1)+0.5)
		}
		label := age(now.Unix() - s.second)
		for row := range lines {
			mark := byte(' ')
			switch {
			case row < graphRows && row >= graphRows-height:
				mark = '#'
			case row >= graphRows && row-graphRows < len(label):
				mark = label[row-graphRows]
			}
			lines[row] = append(lines[row][:i:i], mark)
		}
	}
	for _, line := range lines {
		if text := strings.TrimRight(string(line), " "); text != "" {
			b.WriteString(text + "\n")
		}
	}
	return b.String()
}

// age formats seconds with at most three digits and a unit.
func age(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 86400:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", min(seconds/86400, 999))
}
