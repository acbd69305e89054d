package resp

import (
	"context"
	"errors"
	"slices"

	"holdfast/fsm"
)

// This file is the sender's side of fsm.Counting, by which a script learns how many subscribers its PUBLISH reaches.

// maxCountings is how often a group is repeated with further counts. One repetition suffices, unless the script's channels
// depend on the counts, on chance, or on keys that other clients change meanwhile.
const maxCountings = 16

var (
	errChangingChannels = fsm.NewError("ERR",
		"the script uses the result of PUBLISH, but its channels are too many or differ in each attempt, so it did not run")
	errNotCounted = fsm.NewError("CLUSTERDOWN", "the receivers of the script's PUBLISH could not be counted; the command did not run")
)

// countingFor returns the fsm.Request.Counting for a request of the given commands.
func (c *conn) countingFor(rows ...*row) fsm.Counting {
	offers := slices.ContainsFunc(rows, (*row).runsScript) && c.server.role.clusterVersion(c.login.store) >= fsm.VersionReceivers
	return fsm.Counting{Offered: offers}
}

// writeCounting calls Store.Write, and repeats that with the counts for which the group's first request asks.
func (c *conn) writeCounting(ctx context.Context, group []fsm.Request) ([]fsm.Reply, error) {
	var asked countedChannels
	for attempt := 0; ; attempt++ {
		replies, err := c.login.store.Write(ctx, group, c.server.cfg.GroupBytes)
		uncounted, isUncounted := errors.AsType[*fsm.Uncounted](err)
		if !isUncounted {
			return replies, err
		}
		if attempt == maxCountings || !asked.addFor(group, uncounted.Channels) {
			group[0].Fate.Set(fsm.FateAnswered)
			return []fsm.Reply{errorReply(errChangingChannels)}, nil
		}
		counts, err := c.server.role.countReceivers(ctx, c.login.store, asked.channels)
		if err != nil {
			return nil, err
		}
		c.throttle.discountSend()
		group = slices.Clone(group)
		group[0].Counting.Counts = string(counts)
	}
}

// countedChannels has the channels that are counted for one group.
type countedChannels struct {
	channels fsm.Receivers
	bytes    int
}

// addFor adds the channels for which the first request of a group has asked, and reports whether any was new and had room. If
// one of them is an argument of that request, it also adds that argument of the other scripts, because a pipeline usually
// repeats one script.
func (s *countedChannels) addFor(group []fsm.Request, wanted fsm.Receivers) (added bool) {
	for channel := range wanted {
		added = s.add(channel, fsm.MaxCountsBytes) || added
	}
	for at, arg := range group[0].Calls[0].Args {
		for _, shard := range []bool{false, true} {
			if _, isWanted := wanted[fsm.Channel{Name: string(arg), Shard: shard}]; isWanted {
				s.addArguments(group[1:], at, shard)
				return added
			}
		}
	}
	return added
}

func (s *countedChannels) addArguments(requests []fsm.Request, at int, shard bool) {
	const guessedBytes = fsm.MaxCountsBytes / 8
	for _, r := range requests {
		if args := r.Calls[0].Args; r.Counting.Offered && at < len(args) {
			s.add(fsm.Channel{Name: string(args[at]), Shard: shard}, guessedBytes)
		}
	}
}

func (s *countedChannels) add(channel fsm.Channel, maxBytes int) (added bool) {
	if _, has := s.channels[channel]; has || s.bytes+channel.Bytes() > maxBytes {
		return false
	}
	if s.channels == nil {
		s.channels = fsm.Receivers{}
	}
	s.channels[channel] = 0
	s.bytes += channel.Bytes()
	return true
}

func (r *nodeRole) countReceivers(ctx context.Context, _ Store, channels fsm.Receivers) ([]byte, error) {
	sums, err := sumReceivers(ctx, r.Node, channels)
	return sums.Encode(), err
}

func (*agentRole) countReceivers(ctx context.Context, as Store, channels fsm.Receivers) ([]byte, error) {
	return as.(Upstream).CountReceivers(ctx, channels)
}

// sumReceivers returns the receivers of some channels at all nodes that answer in time, as PUBLISH counts them.
func sumReceivers(ctx context.Context, node Node, channels fsm.Receivers) (fsm.Receivers, error) {
	answers := node.Broadcast(ctx, encodeQuestion(askReceivers, channels.Encode()))
	if len(answers) == 0 {
		return nil, errNotCounted
	}
	sums := fsm.Receivers{}
	for _, answer := range answers {
		for channel, count := range fsm.DecodeReceivers(answer) {
			sums[channel] += count
		}
	}
	return sums, nil
}

// answerReceivers answers askReceivers with how many clients of this node and its agents a message to each channel reaches.
func (h *hub) answerReceivers(channels fsm.Receivers) []byte {
	h.mu.RLock()
	defer h.mu.RUnlock()
	steps := maxMatching
	for channel := range channels {
		channels[channel] = int64(h.receiversLocked(channel, &steps))
	}
	return channels.Encode()
}

func (h *hub) receiversLocked(channel fsm.Channel, steps *int) (receivers int) {
	if channel.Shard {
		return clientsOf(h.shards[channel.Name])
	}
	receivers = clientsOf(h.channels[channel.Name])
	name := []byte(channel.Name)
	for pattern, members := range h.patterns {
		if *steps <= 0 {
			break
		}
		*steps--
		if fsm.MatchWithin([]byte(pattern), name, steps) {
			receivers += clientsOf(members)
		}
	}
	return receivers
}

// clientsOf returns how many clients the subscribers of one channel or pattern stand for.
func clientsOf(members map[*subscriber]int) (sum int) {
	for _, clients := range members {
		sum += clients
	}
	return sum
}
