package resp

import (
	"bytes"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
	"holdfast/internal/keytext"
	"holdfast/internal/routes"
)

// stats has the counters of INFO, since the start of the node or the last CONFIG RESETSTAT.
type stats struct {
	connections, rejected, commands, input, output, panics, inputLimit, outputLimit atomic.Int64
	// reads and writes count the read and write operations on client sockets.
	reads, writes atomic.Int64
	localTouches  atomic.Int64

	routes routes.Counter // commands by route; used only for the metrics, so it is never reset
	users  userStats

	mu       sync.Mutex
	errors   map[string]int64 // number of error replies, by error code
	rates    rates
	peakHeap uint64
	atReset  fsm.Counts // the Store's counts at the last CONFIG RESETSTAT

	evictedAtReset uint64
}

// rates has the rates of the last 1.6 seconds, as Redis measures them.
type rates struct {
	at                      time.Time
	commands, input, output int64 // the server's totals of commands, input bytes and output bytes at the last sample
	samples                 [16]rate
	next                    int
}

// rate has the commands, input bytes and output bytes per second.
type rate struct{ commands, input, output int64 }

// Traffic says how much clients use a Server. The fields are those of INFO, and CONFIG RESETSTAT sets all but
// ConnectedClients to 0.
type Traffic struct {
	ConnectedClients, ConnectionsReceived, RejectedConnections, CommandsProcessed int64
}

// Traffic returns the current counts of clients, connections and commands.
func (s *Server) Traffic() Traffic {
	return Traffic{int64(s.clients.count()), s.stats.connections.Load(), s.stats.rejected.Load(), s.stats.commands.Load()}
}

// LocalTouches returns how many touches (commands that only extend a TTL) this server has answered from the grant of an
// earlier read, without asking the cluster. CONFIG RESETSTAT sets it to 0.
func (s *Server) LocalTouches() int64 { return s.stats.localTouches.Load() }

// Routes returns how many keyspace commands have taken each of a connection's routes, such as a chain or a local touch.
// See docs/internals/architecture.md#routes.
func (s *Server) Routes() routes.Totals {
	return s.stats.routes.Totals(routes.Batch, routes.LocalTouch)
}

func (s *stats) countLocalTouches(count int) {
	s.localTouches.Add(int64(count))
	s.routes.Add(routes.LocalTouch, count, count)
}

// Build returns the version of the binary, which INFO shows as holdfast_version.
func (s *Server) Build() string { return s.cfg.Build }

// sample records the rates since its last call. It must be called ten times a second.
func (s *stats) sample(now time.Time) {
	s.users.mark(now)
	commands, input, output := s.commands.Load(), s.input.Load(), s.output.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.rates
	if ms := now.Sub(r.at).Milliseconds(); ms > 0 && !r.at.IsZero() {
		r.samples[r.next%len(r.samples)] = rate{
			max(0, commands-r.commands) * 1000 / ms,
			max(0, input-r.input) * 1000 / ms,
			max(0, output-r.output) * 1000 / ms,
		}
		r.next++
	}
	r.at, r.commands, r.input, r.output = now, commands, input, output
}

// rate returns the mean rates of the last 1.6 seconds.
func (s *stats) rate() (mean rate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := int64(len(s.rates.samples))
	for _, r := range s.rates.samples {
		mean.commands += r.commands
		mean.input += r.input
		mean.output += r.output
	}
	return rate{mean.commands / n, mean.input / n, mean.output / n}
}

// countError adds n to the count of errors that have the same code as reply.
func (s *stats) countError(reply fsm.Reply, n int64) {
	code := reply[1:]
	if end := bytes.IndexAny(code, " \r\n"); end >= 0 {
		code = code[:end]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.errors == nil {
		s.errors = make(map[string]int64)
	}
	if _, known := s.errors[string(code)]; !known && strings.Contains(keytext.Words(string(code)), keytext.Hidden) {
		code = []byte("ERR") // a script's error may begin with a key, and every client can read the counts
	}
	// This server has a few dozen error codes, but scripts can make up more, so limit how many are counted.
	if _, known := s.errors[string(code)]; known || len(s.errors) < 128 {
		s.errors[string(code)] += n
	}
}

func (s *stats) errorCounts() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.errors)
}

// peak records the current heap size, and returns the largest size since the start or the last CONFIG RESETSTAT.
func (s *stats) peak(heap uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peakHeap = max(s.peakHeap, heap)
	return s.peakHeap
}

// since returns the Store's counts minus their values at the last CONFIG RESETSTAT.
func (s *stats) since(counts fsm.Counts) fsm.Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts.Expired -= s.atReset.Expired
	counts.ExpiredFields -= s.atReset.ExpiredFields
	counts.ReapsCut -= s.atReset.ReapsCut
	counts.Hits -= s.atReset.Hits
	counts.Misses -= s.atReset.Misses
	return counts
}

// evictedSince returns how many keys were evicted since the last CONFIG RESETSTAT.
func (s *stats) evictedSince(memory fsm.Memory) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return memory.Evicted - s.evictedAtReset
}

// reset resets the server-wide counters for CONFIG RESETSTAT. The counters of each command are reset separately.
func (s *stats) reset(status Status) {
	for _, counter := range []*atomic.Int64{
		&s.reads, &s.writes, &s.connections, &s.rejected, &s.commands, &s.input, &s.output,
		&s.panics, &s.inputLimit, &s.outputLimit, &s.localTouches,
	} {
		counter.Store(0)
	}
	s.mu.Lock()
	s.errors, s.rates, s.peakHeap = nil, rates{}, 0
	s.atReset, s.evictedAtReset = status.Counts, status.Memory.Evicted
	s.mu.Unlock()
}

// rowStats has the statistics of one command.
type rowStats struct {
	calls, nanos, rejected, failed atomic.Int64
	histogram                      atomic.Pointer[histogram] // latencies of the calls; nil before the first call
}

// count records one call, as failed if its reply is an error.
func (s *rowStats) count(reply fsm.Reply, took time.Duration) {
	failed := int64(0)
	if reply.IsError() {
		failed = 1
	}
	s.add(1, failed, took)
}

// add records several calls of the command: calls is their number, failed how many of them failed, and took the
// duration of each.
func (s *rowStats) add(calls, failed int64, took time.Duration) {
	s.calls.Add(calls)
	s.nanos.Add(calls * int64(took))
	if failed > 0 {
		s.failed.Add(failed)
	}
	h := s.histogram.Load()
	for h == nil { // retry, because a concurrent reset may clear the new histogram
		s.histogram.CompareAndSwap(nil, new(histogram))
		h = s.histogram.Load()
	}
	h.add(took, calls)
}

func (s *rowStats) reset() {
	s.calls.Store(0)
	s.nanos.Store(0)
	s.rejected.Store(0)
	s.failed.Store(0)
	s.histogram.Store(nil)
}
