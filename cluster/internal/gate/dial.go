package gate

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/peertls"
)

// Expect returns the check of the answer to a dial. id is "" if any node will do. It takes the witness's mark now, because a
// hello can be held only to what was known before it was asked for.
func (g *Gate) Expect(address, id string) func(bus.Hello) error {
	before := g.Witness.Of(id)
	return func(theirs bus.Hello) error {
		err := g.Versions.Check(theirs)
		switch {
		case err != nil:
			return err
		case theirs.Refusal != "":
			return g.judgeRefusal(address, id, theirs, before)
		case id != "" && theirs.NodeID != id:
			return fmt.Errorf("this is node %q, not %q", theirs.NodeID, id)
		}
		return nil
	}
}

// judgeRefusal returns the refusal of a dialled node if it binds this one, and otherwise why it does not.
func (g *Gate) judgeRefusal(address, id string, theirs bus.Hello, before member.Mark) error {
	if !g.sharesCluster(theirs) {
		return &bus.Refusal{Text: theirs.Refusal, By: theirs}
	}
	stale := g.Witness.Accepted(g.claim(theirs))
	if stale == nil && theirs.NodeID == id {
		stale = g.Witness.Dialled(before, g.claim(theirs))
	}
	if stale != nil {
		g.exclude(address, theirs, stale)
	}
	return g.weigh(theirs, stale)
}

// ExpectMember returns verifyMember for a dial that is about to begin.
func (g *Gate) ExpectMember(id string) func(bus.Hello) error {
	before := g.Witness.Of(id)
	return func(theirs bus.Hello) error { return g.verifyMember(theirs, before) }
}

// Rejected tells a process that has failed verifyMember if its directory must not vote again.
func (g *Gate) Rejected(address string, theirs bus.Hello, why error) {
	if IsVerdict(why) {
		g.exclude(address, theirs, why)
	}
}

// DialFailed heeds a final refusal, and logs another failure if waiting will not help.
func (g *Gate) DialFailed(id string, err error, log *slog.Logger) {
	misconfigured := errors.As(err, new(*peertls.Error)) || refusedAs(err, member.OtherCluster, member.DuplicateID) != nil
	if g.IsFinal(err) {
		g.HeedRefusal(err)
	} else if misconfigured {
		log.Warn("no connection to a member", "peer", id, "error", err)
	}
}

// ErrNoMember is why there is no link to a process that has the id of a member.
var ErrNoMember = errors.New("it is running, but has no data of this cluster and waits to be admitted")

// ErrRejoins is ErrNoMember for a process whose data directory was superseded.
var ErrRejoins = fmt.Errorf("%w again", ErrNoMember)

// verifyMember returns why a node that has answered under a member's id is not that member, or nil.
// before is the member's mark from before the dial.
func (g *Gate) verifyMember(h bus.Hello, before member.Mark) error {
	if h.ClusterID != g.Dir.ClusterID() {
		if h.Rejoins {
			return ErrRejoins
		}
		return ErrNoMember
	}
	err := g.Witness.Dialled(before, g.claim(h))
	if err == nil && !g.Group.IsRecorded(&h) {
		err = errors.New("its data directory is not the one on record")
	}
	return err
}

// IsVerdict reports whether an error is this node's verdict on another, as opposed to another's refusal of this one.
func IsVerdict(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), member.Superseded) && !errors.As(err, new(*bus.Refusal))
}

// exclude keeps a process with an old directory out, and tells it why. It may not dial this node by itself: in a copy from
// before this node's admission, it leads a cluster without it.
func (g *Gate) exclude(address string, stale bus.Hello, verdict error) {
	g.LimitedLog.Error("member excluded from the quorum", "peer", stale.NodeID, "error", verdict)
	g.Bus.Refuse(address, stale, verdict) // if it fails, the next dial tries again
}
