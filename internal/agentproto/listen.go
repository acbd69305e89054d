package agentproto

import (
	"math"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm/wire"
)

// The kinds of a Subscription.
const (
	ToChannel = iota // SUBSCRIBE
	ToPattern        // PSUBSCRIBE
	ToShard          // SSUBSCRIBE
	ToChanges        // changes of the named key, for XREAD, or of all keys if the name is "", for CLIENT TRACKING

	// ToLastChanges is never sent. It is the kind under which an agent passes an EventLastChanges on to its own server.
	ToLastChanges
)

// Subscription names what an agent listens to on behalf of its clients.
type Subscription struct {
	Kind uint64 // ToChannel, ToPattern, ToShard or ToChanges
	Name string // the channel, pattern or key
}

func (s Subscription) encode(e *wire.Encoder) {
	e.Uint(s.Kind)
	e.String(s.Name)
}

// decodeSubscription treats an unknown kind as malformed, because both sides use the kind as an array index.
func decodeSubscription(d *wire.Decoder) Subscription {
	s := Subscription{Kind: d.Uint(), Name: d.String()}
	if s.Kind > ToChanges {
		d.Fail()
	}
	return s
}

// Update sets how many of an agent's clients have a subscription.
type Update struct {
	Subscription
	Clients int // 0 ends the subscription
}

func (u Update) encode(e *wire.Encoder) {
	u.Subscription.encode(e)
	e.Uint(uint64(u.Clients))
}

// Size returns how many bytes the update adds to a message of AGENT LISTEN.
func (u Update) Size() int {
	e := wire.Encoder{Buf: make([]byte, 0, 64)}
	u.encode(&e)
	return len(e.Buf)
}

// Listen is the message of AGENT LISTEN, which changes an agent's subscriptions and turns the connection into a stream
// of Event. The node confirms each message with an EventPositions or an EventNodePositions, so a message without updates
// serves as a ping.
type Listen struct {
	Resumes  bool              // the node must first replay what the agent has missed; Away and Received are sent only then
	Away     time.Duration     // time since the agent last knew that it had missed no message
	Received []status.Position // for each source (publisher), or each node if ByNode is set, the last message that the agent has
	Updates  []Update

	// The fields below are sent only with ByNode or Filtered. Nodes of release 0.4.0 ignore them.

	// ByNode asks for positions by the node that has broadcast a message, and not by its publisher: EventNodePositions
	// and Event.Via. An agent sets it only from cluster version 7 on, when every node can resume from such positions.
	ByNode bool

	// Filtered limits the subscription to the changes of all keys to the keys and prefixes that Filter has added on this
	// connection.
	Filtered bool
	Filter   []FilterUpdate

	// Gaps has at most one range for each node, which the node must also replay as far as it can, although it precedes
	// Received: see EventGap. It needs Resumes and ByNode.
	Gaps []Gap

	// Subscribed is the time since a node first confirmed the subscriptions that the message resumes, or 0 if that is not
	// known. No earlier message is due to them.
	Subscribed time.Duration
}

// Encode returns the message of AGENT LISTEN.
func (m Listen) Encode() []byte {
	var e wire.Encoder
	e.Bool(m.Resumes)
	if m.Resumes {
		e.Uint(uint64(m.Away.Milliseconds()))
		encodePositions(&e, m.Received)
	}
	e.Uint(uint64(len(m.Updates)))
	for _, update := range m.Updates {
		update.encode(&e)
	}
	if !m.ByNode && !m.Filtered {
		return e.Buf
	}
	e.Bool(m.ByNode)
	e.Bool(m.Filtered)
	e.Uint(uint64(len(m.Filter)))
	for _, update := range m.Filter {
		update.encode(&e)
	}
	e.Uint(uint64(len(m.Gaps)))
	for _, gap := range m.Gaps {
		gap.encode(&e)
	}
	if m.Subscribed > 0 {
		e.Uint(uint64(m.Subscribed.Milliseconds()))
	}
	return e.Buf
}

// MissedEverywhere is the text of the error MISSED if no other node could replay the messages either, so that a failover
// would be in vain.
const MissedEverywhere = "the messages since that position are too many or too old for any node to replay"

// LogSource is the source of the messages that every node finds in the log: keyspace events, and what scripts publish.
const LogSource = "log"

// ListenMemory estimates how many bytes a node needs to decode the message of AGENT LISTEN. It leaves out Listen.Filter
// and Listen.Gaps, which MaxFilterUpdates and MaxGaps keep short.
func ListenMemory(message []byte) int {
	const elementBytes = 128 // estimated memory of one decoded position or update
	d := wire.Decoder{Buf: message}
	sources := 0
	if resumes := d.Bool(); resumes {
		d.Uint()
		sources = d.Count()
	}
	for range sources {
		d.Bytes()
		d.Uint()
	}
	return elementBytes * (sources + d.Count())
}

// DecodeListen decodes the message of AGENT LISTEN, which is malformed if it has more than maxUpdates updates.
func DecodeListen(message []byte, maxUpdates int) (Listen, error) {
	d := wire.Decoder{Buf: message}
	m := Listen{Resumes: d.Bool()}
	if m.Resumes {
		m.Away = decodeAge(&d)
		m.Received = decodePositions(&d)
	}
	m.Updates = decodeList(&d, func() Update {
		to, clients := decodeSubscription(&d), d.Uint()
		maxUpdates--
		if clients > math.MaxInt32 || maxUpdates < 0 {
			d.Fail()
		}
		return Update{to, int(clients)}
	})
	if d.Left() > 0 {
		m.ByNode, m.Filtered, m.Filter = d.Bool(), d.Bool(), decodeFilter(&d)
		m.Gaps = decodeGaps(&d)
	}
	if d.Left() > 0 {
		m.Subscribed = decodeAge(&d)
	}
	return m, d.Err
}

// decodeAge reads milliseconds. It caps them at about 25 days, so that the Duration cannot overflow. No node retains pub/sub
// messages for that long.
func decodeAge(d *wire.Decoder) time.Duration {
	return time.Duration(min(d.Uint(), math.MaxInt32)) * time.Millisecond
}

func encodePosition(e *wire.Encoder, at status.Position) {
	e.String(at.Source)
	e.Uint(at.Number)
}

func decodePosition(d *wire.Decoder) status.Position {
	return status.Position{Source: d.String(), Number: d.Uint()}
}

func encodePositions(e *wire.Encoder, all []status.Position) {
	e.Uint(uint64(len(all)))
	for _, at := range all {
		encodePosition(e, at)
	}
}

func decodePositions(d *wire.Decoder) []status.Position {
	return decodeList(d, func() status.Position { return decodePosition(d) })
}
