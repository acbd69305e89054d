package resp

import (
	"bytes"
	"time"

	"holdfast/cluster/status"
)

// replayBuffer has the latest pub/sub messages that this node has seen. When another node dies, its agents fail over to
// this one, and first get the messages that they have missed. It also recognizes a message that arrives twice. The
// hub's lock guards it.
type replayBuffer struct {
	started time.Time
	sources map[string]*messageSource
	retired map[string]uint64 // number of the last message of each source that forgetSources has removed
	list    []recentMessage   // the retained messages, oldest first
	bytes   int
	large   int       // number of messages in list whose payload shedLarge can drop
	changes uint64    // counts the updates of sources, so that positionsSince can find the changed ones
	swept   time.Time // when forgetSources last looked for old sources
}

// messageSource is what this node knows of the numbered messages from one source: a node, an agent or the log.
type messageSource struct {
	last    uint64 // the number of the last message
	dropped uint64 // the messages up to this number have been dropped from replayBuffer.list
	heard   time.Time
	changed uint64 // value of replayBuffer.changes when messageSource.last was most recently updated

	droppedHeard time.Time // arrival time of this source's newest message that has been dropped from replayBuffer.list
}

type recentMessage struct {
	at      status.Position
	heard   time.Time
	shard   bool
	channel string
	payload []byte
	shed    bool // shedLarge has dropped the payload

	repeated bool // the message is a duplicate, so its subscribers are only counted and not sent it again
}

const (
	// recentTime is how long messages are retained for replay. An agent needs a second or two to fail over to another
	// node.
	recentTime  = 10 * time.Second
	recentBytes = 8 << 20

	// sourceTime is how long a source is remembered after its last message. It exceeds recentTime, or an agent could
	// take an old message for one that it has missed.
	sourceTime = time.Minute

	// logSource is the source name of the messages that every node finds in the log: keyspace events, and what scripts
	// publish.
	logSource = "log"
)

// maxRetired limits the number of sources in replayBuffer.retired. That map recognizes a duplicate message from a
// source that has been forgotten, as when a node was frozen for longer than sourceTime.
const maxRetired = 16 << 10

func newReplayBuffer() replayBuffer {
	return replayBuffer{started: time.Now(), sources: map[string]*messageSource{}, retired: map[string]uint64{}}
}

// add retains a message. It returns false if this node has seen the message before, which happens because an agent
// resends a message after its node has died.
func (r *replayBuffer) add(m recentMessage) bool {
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

// shedLarge brings the buffer within recentBytes by dropping the payloads of long messages, oldest first. A long
// message thus prevents only its own subscribers from resuming after a failover, instead of displacing everybody's
// messages.
func (r *replayBuffer) shedLarge() {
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

func (r *replayBuffer) forgetSources(now time.Time) {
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

// Skipped records that this node has missed the messages of the log entries up to index. It disconnects its agents'
// subscriptions, so that they fail over to another node, which may have those messages.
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

// missed returns the retained messages that an agent has not received. known has the number of the last message that
// the agent has from each source, and away is how long it was disconnected. complete is false if this node may not have
// all missed messages.
func (r *replayBuffer) missed(known map[string]uint64, away time.Duration) (missed []recentMessage, complete bool) {
	if time.Since(r.started) < away+time.Second {
		// This node may have started after a message that the agent has missed was sent, and then never saw that
		// message.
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
