package resp

import (
	"strings"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// CommandLatency is how long clients have waited for their commands, since the start or the last CONFIG RESETSTAT.
type CommandLatency struct {
	Read, Write, Other status.Histogram // latencies by the command's flags; scripts count as Other
	Errors             int64            // number of commands that failed or were rejected
}

// All returns the latency of all commands.
func (l CommandLatency) All() status.Histogram { return l.Read.Plus(l.Write).Plus(l.Other) }

// CommandLatency sums up the histograms of INFO latencystats, so it adds no cost to commands. It leaves out AGENT,
// because the commands inside an agent's messages are counted individually.
func (s *Server) CommandLatency() (l CommandLatency) {
	s.table.all(func(r *row) {
		if strings.HasPrefix(r.full, "agent|") {
			return
		}
		l.Errors += r.stats.failed.Load() + r.stats.rejected.Load()
		fine := r.stats.histogram.Load()
		if fine == nil {
			return
		}
		sum := &l.Other
		if r.Flags&fsm.Write != 0 {
			sum = &l.Write
		} else if r.Flags&fsm.ReadOnly != 0 {
			sum = &l.Read
		}
		sum.Sum += time.Duration(r.stats.nanos.Load())
		for i := range fine {
			if count := fine[i].Load(); count > 0 {
				sum.Counts[status.Bucket(fine.highest(i))] += count
			}
		}
	})
	return l
}
