package maxmemory

import (
	"log/slog"

	"holdfast/fsm"
)

// memoryWarnings remembers which memory warnings have been logged. Each is logged once, and again only after memory use
// has fallen clearly below its threshold.
type memoryWarnings struct{ high, full bool }

func (w *memoryWarnings) check(log *slog.Logger, m fsm.Memory) {
	if m.Limit == 0 {
		return
	}
	percent := int(100 * float64(m.Used) / float64(m.Limit))
	numbers := []any{"bytes", m.Used, "limit", m.Limit, "percent", percent, "maxmemory-policy", m.Policy}
	switch {
	case percent >= 80 && !w.high:
		w.high = true
		log.Warn("memory use is approaching maxmemory", numbers...)
	case percent < 75:
		w.high = false
	}
	switch {
	case percent >= 100 && !w.full && m.Policy == "noeviction":
		w.full = true
		log.Error("maxmemory reached; rejecting commands that allocate", numbers...)
	case percent < 95:
		w.full = false
	}
}
