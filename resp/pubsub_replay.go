package resp

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"holdfast/cluster/status"
	"holdfast/internal/agentproto"
)

// replayBuffer has the latest pub/sub messages that this node has seen. When another node dies, its agents fail over to
// this one, and first get the messages that they have missed. It also recognizes a message that arrives twice. The
// hub's lock guards it.
//
// A message has two positions. That of its publisher (recentMessage.at) identifies it, also when an agent resends it
// through another node. That of the node that has broadcast it (recentMessage.via) lets a subscribing agent say what it
// has with one number for each node, and one for the log, however many agents publish. Every node receives a node's
// broadcasts in order, so those numbers mean the same everywhere, and records which ones it has missed. Agents
// of release 0.4.0, and all agents before cluster version 7, use the positions of the publishers instead.
//
// When a node dies, a third of the fleet or more resumes at once, and each replay holds the hub's lock. The messages are
// therefore indexed by source and by channel, and an agent without patterns costs only the messages of its own channels.
//
// See the type listener in cluster/agent for the agent's side.
type replayBuffer struct {
	started time.Time
	sources sourceTable       // by publisher
	nodes   sourceTable       // by the node that has broadcast the message; the log counts as a node
	retired map[string]uint64 // number of the last message of each publisher that has expired from sources

	broadcasts sourceTable // like nodes, but for broadcasts of all kinds: see Server.noteBroadcast
	lost       time.Time   // when this node has last missed broadcasts: see Server.Missed
	unsure     time.Time   // like lost, for broadcasts of which no node can tell whether they have existed

	list   []recentMessage   // the retained messages, oldest first
	first  uint64            // serial number of list[0]; the retained messages are numbered consecutively, from 1
	newest map[string]uint64 // for each channel or shard channel in list, the serial number of its last message
	bytes  int
	large  int // number of messages in list whose payload shedLarge can drop
}

type recentMessage struct {
	at       status.Position // the publisher's position
	via      status.Position // the position of the node that has broadcast the message; add takes zero to mean at
	resent   status.Position // like via, for the last duplicate that has arrived; zero if there was none
	heard    time.Time
	channel  string
	payload  []byte
	previous uint64 // serial number of the previous message to a channel of that name; 0 if none was retained
	shard    bool
	shed     bool // shedLarge has dropped the payload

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
)

// maxRetired limits the number of sources in replayBuffer.retired. That map recognizes a duplicate message from a
// source that has been forgotten, as when a node was frozen for longer than sourceTime.
const maxRetired = 16 << 10

func newReplayBuffer() replayBuffer {
	return replayBuffer{started: time.Now(), retired: map[string]uint64{}, first: 1, newest: map[string]uint64{}}
}

// message returns the retained message with a serial number.
func (r *replayBuffer) message(serial uint64) *recentMessage { return &r.list[serial-r.first] }

// end returns the serial number that the next message will get.
func (r *replayBuffer) end() uint64 { return r.first + uint64(len(r.list)) }

// add retains a message. It returns false if this node has seen the message before, which happens because an agent
// resends a message after its node has died.
func (r *replayBuffer) add(m recentMessage) bool {
	if m.at.Source == "" {
		return true
	}
	m.via = cmp.Or(m.via, m.at)
	m.heard = time.Now()
	r.expire(m.heard)
	node := r.nodes.advance(m.via, m.heard)
	if r.hasSeen(m.at) {
		r.noteResent(m.at, m.via)
		return false
	}
	source := r.sources.advance(m.at, m.heard)
	serial := r.end()
	source.retained = append(source.retained, serial)
	node.retained = append(node.retained, serial)
	m.payload = bytes.Clone(m.payload)
	m.previous = r.newest[m.channel]
	r.newest[m.channel] = serial
	r.list = append(r.list, m)
	r.bytes += m.size()
	if m.isLarge() {
		r.large++
	}
	r.shedLarge()
	for r.bytes > recentBytes {
		r.dropOldest()
	}
	return true
}

func (r *replayBuffer) hasSeen(at status.Position) bool {
	if s := r.sources.byName[at.Source]; s != nil {
		return at.Number <= s.last
	}
	return at.Number <= r.retired[at.Source]
}

// noteResent records that a retained message has arrived again, through another broadcast. The node of the first
// broadcast has usually died, and may not have reached all nodes, so some agents know the message only by the second.
func (r *replayBuffer) noteResent(at, via status.Position) {
	s := r.sources.byName[at.Source]
	if s == nil {
		return
	}
	compare := func(serial, number uint64) int { return cmp.Compare(r.message(serial).at.Number, number) }
	if i, found := slices.BinarySearchFunc(s.retained, at.Number, compare); found {
		r.message(s.retained[i]).resent = via
	}
}

// expire drops the messages that are older than recentTime, and then the sources that are silent, which therefore have
// no retained messages.
func (r *replayBuffer) expire(now time.Time) {
	for len(r.list) > 0 && now.Sub(r.list[0].heard) > recentTime {
		r.dropOldest()
	}
	r.nodes.expire(now)
	for _, s := range r.sources.expire(now) {
		r.retire(s)
	}
}

// retire remembers the last message of an expired source, in place of an arbitrary other if there are maxRetired.
func (r *replayBuffer) retire(s *messageSource) {
	for name := range r.retired {
		if len(r.retired) < maxRetired {
			break
		}
		delete(r.retired, name)
	}
	r.retired[s.name] = s.last
}

func (r *replayBuffer) dropOldest() {
	oldest := &r.list[0]
	r.sources.release(oldest.at.Source)
	r.sources.markDropped(oldest.at, oldest.heard)
	r.nodes.release(oldest.via.Source)
	r.nodes.markDropped(cmp.Or(oldest.resent, oldest.via), oldest.heard)
	if r.newest[oldest.channel] == r.first {
		delete(r.newest, oldest.channel)
	}
	r.bytes -= oldest.size()
	if oldest.isLarge() {
		r.large--
	}
	*oldest = recentMessage{}
	r.list = r.list[1:]
	r.first++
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

// noteApplied records that this node has had the messages of all log entries up to index, unless that is 0. An agent thus
// gets a position in the log with its first confirmation, even if no entry has had a message for long. Without one, it
// would take the old messages of a node that lags for new ones after a failover.
func (h *hub) noteApplied(index uint64) {
	if index == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent.sources.advance(endOfEntry(index), time.Now())
	h.recent.nodes.advance(endOfEntry(index), time.Now())
}

// endOfEntry returns the last position that a message of an entry of the log can have.
func endOfEntry(index uint64) status.Position { return logPosition(index, 1<<24-1) }

// logPosition returns the position of the n-th message of an entry of the log.
func logPosition(index uint64, n int) status.Position {
	return status.Position{Source: agentproto.LogSource, Number: index<<24 + uint64(n)}
}
