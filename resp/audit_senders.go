package resp

import (
	"log/slog"
	"maps"
	"sync"
	"time"
)

// scriptSenders has the agents' connections that have lately sent this node a script or a staged transaction. For a while
// after an agent has moved, both its nodes watch all its scripts, and only the one that has received a script may record it.
type scriptSenders struct {
	mu     sync.Mutex
	sent   map[string]time.Time // by the address of the agent's connection
	resent time.Time            // when an agent has last repeated such a request
	swept  time.Time
}

// senderMemory is longer than a node watches the scripts of an agent that has stopped writing through it.
const senderMemory = time.Minute

func (s *scriptSenders) add(address string, isResent bool) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent == nil {
		s.sent = map[string]time.Time{}
	}
	if now.Sub(s.swept) > senderMemory {
		s.swept = now
		maps.DeleteFunc(s.sent, func(_ string, at time.Time) bool { return now.Sub(at) > senderMemory })
	}
	s.sent[address] = now
	if isResent {
		s.resent = now
	}
}

// notesFor reports whether this node records the commands of a request in the log, and returns further details for their
// lines. After a failover it also records those that another node has received, because that node may have died.
func (s *scriptSenders) notesFor(from origin) (notes []slog.Attr, records bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isOwn := s.sent[from.agent]; isOwn || from.agent == "" {
		return nil, true
	}
	return []slog.Attr{slog.Bool("resent", true)}, time.Since(s.resent) < senderMemory
}
