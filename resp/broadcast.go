package resp

import (
	"encoding/binary"

	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// These are the kinds of question that a node broadcasts to all nodes, each with its fields -> the answer. A message is
// kind u8 | fields, and a field is length uvarint | bytes. Nodes of an earlier version do not answer a kind that they
// do not know.
const (
	askPublish      byte = iota + 1 // PUBLISH: channel, payload -> number of receivers
	askPublishShard                 // SPUBLISH: shard channel, payload -> number of receivers
	askChannels                     // kind of subscription, pattern -> the matching names that have subscribers
	askCounts                       // kind of subscription, names -> number of subscribers of each name
	askPolicy                       // kind of policy -> a non-empty answer if the node supports that kind
	askPlacement                    // term, list of nodes -> the node's id, whether it accepts clients: see placement
	askClients                      // no fields -> the node's and its agents' named clients: see Server.answerClients
	askAgents                       // no fields, or "all" -> the node's agents: see migrationAgents and migrationClients
	askReceivers                    // fsm.Receivers -> the same channels, each with the number of its receivers
	askOwnClients                   // name of an ACL user -> as askClients, but only that user's clients
)

// encodeQuestion encodes a question of a kind such as askPublish, as a message for Node.Broadcast.
func encodeQuestion(kind byte, fields ...[]byte) []byte {
	size := 1
	for _, f := range fields {
		size += binary.MaxVarintLen32 + len(f)
	}
	e := wire.Encoder{Buf: append(make([]byte, 0, size), kind)}
	for _, f := range fields {
		e.Bytes(f)
	}
	return e.Buf
}

// decodeFields splits m into length-prefixed fields. It returns nil if m is malformed.
func decodeFields(m []byte) (fields [][]byte) {
	d := wire.Decoder{Buf: m}
	fields = make([][]byte, 0, 2) // room for the two fields of askPublish
	for d.Left() > 0 && d.Err == nil {
		fields = append(fields, d.Bytes())
	}
	if d.Err != nil {
		return nil
	}
	return fields
}

// Receive answers a message that a node, perhaps this one, has sent with Node.Broadcast or BroadcastEach. It never waits for a client,
// but matching a channel against many patterns can make it slow: see maxMatching.
func (s *Server) Receive(m []byte, at status.Position) (answer []byte) {
	return s.ReceiveForwarded(m, at, at)
}

// ReceiveForwarded is Receive for a message that an agent has published. via is the source of the node that has broadcast
// the message, with that node's own number for it.
func (s *Server) ReceiveForwarded(m []byte, at, via status.Position) (answer []byte) {
	s.noteBroadcast(via)
	if len(m) == 0 {
		return nil
	}
	switch question, fields := m[0], decodeFields(m[1:]); {
	case (question == askPublish || question == askPublishShard) && len(fields) == 2:
		receivers := s.hub.publish(recentMessage{at: at, via: via, shard: question == askPublishShard, channel: string(fields[0]), payload: fields[1]})
		return binary.AppendUvarint(nil, uint64(receivers))
	case question == askPolicy && len(fields) == 1 && fsm.KnowsPolicy(string(fields[0])):
		return []byte{1}
	case question == askPlacement && len(fields) == 1:
		return s.receivePlaces(fields[0])
	case question == askReceivers && len(fields) == 1:
		return s.hub.answerReceivers(fsm.DecodeReceivers(fields[0]))
	case question == askClients:
		return s.answerClients("")
	case question == askOwnClients && len(fields) == 1:
		return s.answerClients(string(fields[0]))
	case question == askAgents:
		return answerAgents(s, len(fields) > 0)
	case len(fields) == 0 || len(fields[0]) != 1 || fields[0][0] > byte(toShard):
		return nil // the first field of askChannels and askCounts must be a kind of subscription
	case question == askChannels && len(fields) == 2:
		return s.hub.answerChannels(subscriptionKind(fields[0][0]), fields[1])
	case question == askCounts:
		return s.hub.answerCounts(subscriptionKind(fields[0][0]), fields[1:])
	}
	return nil
}

func (h *hub) answerChannels(kind subscriptionKind, pattern []byte) (answer []byte) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	steps := maxMatching
	for name := range h.byName(kind) {
		if fsm.MatchWithin(pattern, []byte(name), &steps) {
			answer = append(binary.AppendUvarint(answer, uint64(len(name))), name...)
		}
	}
	return answer
}

func (h *hub) answerCounts(kind subscriptionKind, names [][]byte) (answer []byte) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, name := range names {
		answer = binary.AppendUvarint(answer, uint64(clientsOf(h.byName(kind)[string(name)])))
	}
	return answer
}
