package resp

import (
	"bytes"
	"time"

	"holdfast/cluster/status"
)

// recent has the last messages of this node. When a node dies, its agents go on here, and first get what they
// have missed. The hub's lock guards it.
type recent struct {
	started time.Time
	sources map[string]*messageSource
	retired map[string]uint64 // the last numbers of sources that have left sources
	list    []recentMessage   // the oldest first
	bytes   int
	large   int       // messages in list that shedLarge can shorten
	changes uint64    // of the sources, so far
	swept   time.Time // when the old sources were last forgotten
}

// messageSource is what this node knows of the messages of a node, an agent or the log.
type messageSource struct {
	last    uint64 // the number of the last message
	dropped uint64 // the list does not have messages up to this number any more
	heard   time.Time
	changed uint64 // recent.changes when last was set

	droppedHeard time.Time // when the message with the number dropped came
}

type recentMessage struct {
	at      status.Position
	heard   time.Time
	shard   bool
	channel string
	payload []byte
	shed    bool // the payload was not kept

	repeated bool // its subscribers have had it, and are only counted
}

const (
	// An agent needs a second or two to go on at another node.
	recentTime  = 10 * time.Second
	recentBytes = 8 << 20

	// A source is known for longer than its messages. Otherwise an agent could take an old message for one
	// that it has missed.
	sourceTime = time.Minute

	// logSource stands for messages that every node finds in the log: keyspace events, and what scripts
	// publish.
	logSource = "log"
)

// maxRetired bounds recent.retired, which keeps a node that was frozen for longer than sourceTime from repeating a message.
const maxRetired = 16 << 10

func newRecent() recent {
	return recent{started: time.Now(), sources: map[string]*messageSource{}, retired: map[string]uint64{}}
}

// add keeps a message. It returns false if this node has had it before: an agent sends a message again if its
// node has died.
func (r *recent) add(m recentMessage) bool {
	if m.at.Source == "" {
		return true
	}
	m.heard = time.Now()
	m.payload = bytes.Clone(m.payload)
	s := r.sources[m.at.Source]
	if s == nil && m.at.Number <= r.retired[m.at.Source] {
		return false
	}
	if s == nil {
		r.forgetSources(m.heard)
		s = &messageSource{}
		r.sources[m.at.Source] = s
	}
	if m.at.Number <= s.last {
		return false
	}
	r.changes++
	s.last, s.heard = m.at.Number, m.heard
	s.changed = r.changes
	r.list = append(r.list, m)
	r.bytes += m.size()
	if m.isLarge() {
		r.large++
	}
	r.shedLarge()
	for len(r.list) > 0 && (r.bytes > recentBytes || m.heard.Sub(r.list[0].heard) > recentTime) {
		oldest := &r.list[0]
		if s := r.sources[oldest.at.Source]; s != nil {
			s.dropped, s.droppedHeard = oldest.at.Number, oldest.heard
		}
		r.bytes -= oldest.size()
		if oldest.isLarge() {
			r.large--
		}
		*oldest = recentMessage{}
		r.list = r.list[1:]
	}
	return true
}

// shedLarge makes room at the expense of long messages, the oldest first. So one of them costs only its own subscribers their
// way back after a failover.
func (r *recent) shedLarge() {
	for i := 0; r.bytes > recentBytes && r.large > 0; i++ {
		if m := &r.list[i]; m.isLarge() {
			r.bytes -= len(m.payload)
			r.large--
			m.payload, m.shed = nil, true
		}
	}
}

func (m *recentMessage) isLarge() bool { return len(m.payload) > 64<<10 }

func (m *recentMessage) size() int { return len(m.channel) + len(m.payload) + 128 }

func (r *recent) forgetSources(now time.Time) {
	if now.Sub(r.swept) < time.Second {
		return
	}
	r.swept = now
	for name, s := range r.sources {
		if now.Sub(s.heard) > sourceTime {
			delete(r.sources, name)
			r.retired[name] = s.last
		}
	}
	for name := range r.retired {
		if len(r.retired) <= maxRetired {
			break
		}
		delete(r.retired, name)
	}
}

// Skipped notes that this node does not know the messages of the log up to an index. Its agents go on at another
// node, which may have them.
func (s *Server) Skipped(index uint64) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	last := logPosition(index+1, 0).Number - 1
	h.recent.changes++
	h.recent.sources[logSource] = &messageSource{last: last, dropped: last, heard: time.Now(), changed: h.recent.changes}
	for c, sub := range h.byConn {
		if sub.agent {
			go c.kill()
		}
	}
}

// missed returns the messages that somebody has not received who was cut off some time ago and knows what came
// before. complete is false if this node does not have all of them.
func (r *recent) missed(known map[string]uint64, away time.Duration) (missed []recentMessage, complete bool) {
	if time.Since(r.started) < away+time.Second { // this node may have started after a message was sent
		return nil, false
	}
	for name, s := range r.sources {
		if last, ok := known[name]; ok && last < s.dropped || !ok && time.Since(s.droppedHeard) < away {
			return nil, false
		}
	}
	for _, m := range r.list {
		if m.at.Number > known[m.at.Source] {
			missed = append(missed, m)
		}
	}
	return missed, away < recentTime
}

// logPosition returns the position of the n-th message of an entry of the log.
func logPosition(index uint64, n int) status.Position {
	return status.Position{Source: logSource, Number: index<<24 + uint64(n)}
}
