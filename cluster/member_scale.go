package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm/wire"
)

// scaling makes the members follow Config.Replicas. The nodes are named SET-0, SET-1 and so on, and
// the orchestrator stops those whose ordinal is not below the count, possibly all at once.
//
//   - A node that is being stopped asks the leader to remove it, and votes until then. So the quorum
//     shrinks before a majority is gone.
//   - The leader removes the nodes that were stopped without that.
//   - A removed node that returns with its directory is told that this is superseded, and rejoins.
//   - A count below minReplicas removes nobody: it is a pause, or a mistake.
//
// Each removal is an ordinary Raft configuration change, so a stale count costs no data.
type scaling struct{ n *Node }

const (
	minReplicas = 3

	scaleInterval   = time.Second
	replicasTimeout = 5 * time.Second
	leaveTimeout    = 30 * time.Second
	leaveRetry      = 100 * time.Millisecond

	scaledAway = "scaled away"
)

// errReturned refuses a removed node in a way that makes it rejoin.
var errReturned = errors.New(superseded + "the node was removed from the cluster")

// SplitOrdinal splits a node id of the form SET-ORDINAL.
func SplitOrdinal(id string) (set string, ordinal int, ok bool) {
	dash := strings.LastIndexByte(id, '-')
	ordinal, err := strconv.Atoi(id[dash+1:])
	if dash < 1 || err != nil || strconv.Itoa(ordinal) != id[dash+1:] {
		return "", 0, false
	}
	return id[:dash], ordinal, true
}

// excludes reports whether a count of replicas has no room for a node.
func (s scaling) excludes(replicas int, id string) bool {
	mine, _, _ := SplitOrdinal(s.n.identity.NodeID)
	set, ordinal, ok := SplitOrdinal(id)
	return s.n.config.Replicas != nil && replicas >= minReplicas && ok && set == mine && ordinal >= replicas
}

// isExtra reports whether a node exists only at some counts. Such nodes take no part in founding a cluster:
// after a pause, three new ones could start before any member does.
func (s scaling) isExtra(id string) bool { return s.excludes(minReplicas, id) }

// successor is Node.successor, except that one extra node avoids another, which may be stopping too.
func (s scaling) successor(voters []string) string {
	if s.isExtra(s.n.identity.NodeID) {
		if id := s.n.successor(slices.DeleteFunc(slices.Clone(voters), s.isExtra)); id != "" {
			return id
		}
	}
	return s.n.successor(voters)
}

func (s scaling) replicas() (int, error) {
	ctx, cancel := context.WithTimeout(s.n.ctx, replicasTimeout)
	defer cancel()
	for {
		count, err := s.n.config.Replicas(ctx)
		if err == nil {
			return count, nil
		}
		select {
		case <-time.After(scaleInterval):
		case <-ctx.Done():
			return 0, err
		}
	}
}

// run works until the node closes.
func (s scaling) run() {
	n := s.n
	if n.config.Replicas == nil {
		return
	}
	for old := n.directory.superseded; ; {
		select {
		case <-time.After(scaleInterval):
		case <-n.closing:
			return
		}
		if n.leader.isSelf() {
			if err := s.removeStopped(); err != nil {
				n.bus.log.Warn("absent member not removed", "error", err)
			}
		}
		// These files hold nothing that the cluster lacks, and every return would add a copy.
		if old != nil && old.Reason == errReturned.Error() && old.ClusterID == n.clusterID() && n.Ready() == nil {
			err := n.config.FS.RemoveAll(filepath.Join(n.config.Dir, old.Aside))
			n.log.Info("superseded files removed", "error", err)
			old = nil
		}
	}
}

// removeStopped removes the excluded members that have no link. It asks for the count only if there may be one.
func (s scaling) removeStopped() error {
	var absent []string
	for _, server := range s.n.members() {
		if id := string(server.ID); s.isExtra(id) && id != s.n.identity.NodeID && s.n.peers.link(id) == nil {
			absent = append(absent, id)
		}
	}
	if len(absent) == 0 {
		return nil
	}
	replicas, err := s.replicas()
	if err != nil {
		return fmt.Errorf("read the number of replicas: %w", err)
	}
	for _, id := range absent {
		if s.excludes(replicas, id) && s.n.peers.link(id) == nil {
			err = errors.Join(err, s.remove(id, replicas))
		}
	}
	return err
}

// leave is the last act of a node that stops. If it is excluded, it waits for its removal.
func (s scaling) leave() {
	n, id := s.n, s.n.identity.NodeID
	if !s.isExtra(id) {
		return
	}
	replicas, err := s.replicas()
	if err == nil && !s.excludes(replicas, id) {
		return
	}
	if err == nil {
		err = s.awaitRemoval(replicas)
	}
	if err != nil {
		n.log.Warn("stopping as a member; the leader removes this node later if it was scaled away", "error", err)
		return
	}
	n.log.Info("left the cluster", "replicas", replicas)
}

func (s scaling) awaitRemoval(replicas int) error {
	n := s.n
	var e wire.Encoder
	e.String(n.identity.NodeID)
	e.Uint(uint64(replicas))
	for deadline := time.Now().Add(leaveTimeout); ; time.Sleep(leaveRetry) {
		if n.leader.isSelf() {
			if err := n.transferWithin(n.config.ElectionTimeout); err != nil {
				n.log.Debug("leadership transfer failed", "error", err)
			}
		}
		var err error = ErrNoLeader
		leader, _ := n.leader.current()
		if l := n.peers.link(leader); l != nil {
			_, err = l.call(rpcLeave, e.Buf, configTimeout)
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (n *Node) handleLeave(fields *wire.Decoder) respondFunc {
	id, replicas := fields.String(), int(fields.Uint())
	return func() ([]byte, error) { return nil, scaling{n}.remove(id, replicas) }
}

// otherVoters divides the voters, without this node and one more, into those that a count keeps and those that it excludes.
func (s scaling) otherVoters(replicas int, without string) (staying, leaving []string) {
	others, _ := s.n.otherVoters()
	for _, id := range others {
		switch {
		case id == without:
		case s.excludes(replicas, id):
			leaving = append(leaving, id)
		default:
			staying = append(staying, id)
		}
	}
	return staying, leaving
}

// remove removes an excluded member at the leader. It does nothing if the node is not a member.
func (s scaling) remove(id string, replicas int) error {
	n := s.n
	return n.removeMemberIf(id, scaledAway, func(server raft.Server) error {
		switch {
		case !s.excludes(replicas, id):
			return fmt.Errorf("node %q is not scaled away at %d replicas", id, replicas)
		case server.Suffrage != raft.Voter:
			return nil
		}
		return s.checkRemainder(id, replicas)
	})
}

// checkRemainder returns an error unless a quorum answers both right after a voter's removal and among the nodes that stay.
// Otherwise the change would stop a cluster that works, or leave its data on too few disks.
func (s scaling) checkRemainder(id string, replicas int) error {
	n := s.n
	staying, leaving := s.otherVoters(replicas, id)
	ctx, cancel := context.WithTimeout(n.ctx, probeTimeout)
	defer cancel()
	answer, answerAndStay, stay := 1, 0, len(staying)
	if !s.excludes(replicas, n.identity.NodeID) {
		answerAndStay, stay = 1, stay+1
	}
	for l := range callAll(ctx, n.peers.links(slices.Concat(staying, leaving)), rpcTerm, nil) {
		if answer++; !s.excludes(replicas, l.peer.NodeID) {
			answerAndStay++
		}
	}
	if voters := 1 + len(staying) + len(leaving); answer <= voters/2 {
		return fmt.Errorf("without node %q, only %d of %d voters would answer", id, answer, voters)
	}
	if stay = max(stay, replicas); answerAndStay <= stay/2 {
		return fmt.Errorf("node %q is needed: only %d of the %d nodes that stay vote and answer", id, answerAndStay, stay)
	}
	return nil
}
