package peerfilter

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/peertls"
)

// Expect is called before a dial, and returns the function that checks the dialled node's hello. id is the expected
// node id, or "" if any node will do. Expect reads how far that node's log is known to have come (member.HighWaterMark)
// before the dial. A later value could be ahead of the hello, and make a healthy node look like an old copy.
func (f *Filter) Expect(address, id string) func(bus.Hello) error {
	before := f.CopyDetector.Of(id)
	return func(theirs bus.Hello) error {
		err := f.Versions.Check(theirs)
		switch {
		case err != nil:
			return err
		case theirs.Refusal != "":
			return f.evaluateRefusal(address, id, theirs, before)
		case id != "" && theirs.NodeID != id:
			return fmt.Errorf("this is node %q, not %q", theirs.NodeID, id)
		}
		return nil
	}
}

// evaluateRefusal handles the hello of a dialled node that refuses this one. It returns a *bus.Refusal if this node has
// to accept the refusal, and otherwise the reason for ignoring it, such as that the other node runs from an old copy.
// before is the other node's high-water mark from before the dial.
func (f *Filter) evaluateRefusal(address, id string, theirs bus.Hello, before member.HighWaterMark) error {
	if !f.sharesCluster(theirs) {
		return &bus.Refusal{Text: theirs.Refusal, By: theirs}
	}
	stale := f.CopyDetector.Accepted(f.claim(theirs))
	if stale == nil && theirs.NodeID == id {
		stale = f.CopyDetector.Dialled(before, f.claim(theirs))
	}
	if stale != nil {
		f.exclude(address, theirs, stale)
	}
	return f.bindingRefusal(theirs, stale)
}

// ExpectMember is called before a member is dialled. It returns a function that checks, with verifyMember, that the
// answering process is that member.
func (f *Filter) ExpectMember(id string) func(bus.Hello) error {
	before := f.CopyDetector.Of(id)
	return func(theirs bus.Hello) error { return f.verifyMember(theirs, before) }
}

// Rejected is called when a dialled process has failed verifyMember for the reason why. If the reason is that its data
// directory must not vote again, Rejected tells the process so.
func (f *Filter) Rejected(address string, theirs bus.Hello, why error) {
	if IsVerdict(why) {
		f.exclude(address, theirs, why)
	}
}

// DialFailed is called when a member could not be dialled. It passes a refusal that retrying cannot overcome (IsFinal)
// to HandleRefusal, and logs a misconfiguration, which waiting will not fix. It ignores other errors.
func (f *Filter) DialFailed(id string, err error, log *slog.Logger) {
	misconfigured := errors.As(err, new(*peertls.Error)) || refusedAs(err, member.OtherCluster, member.DuplicateID) != nil
	if f.IsFinal(err) {
		f.HandleRefusal(err)
	} else if misconfigured {
		log.Warn("no connection to a member", "peer", id, "error", err)
	}
}

// ErrNoMember is the reason for having no link to a process that answers under a member's id, but has no data of this
// cluster.
var ErrNoMember = errors.New("it is running, but has no data of this cluster and waits to be admitted")

// ErrRejoins is the ErrNoMember of a process whose data directory was superseded, and which waits to be admitted again.
var ErrRejoins = fmt.Errorf("%w again", ErrNoMember)

// verifyMember returns why a process that has answered under a member's id is not that member, or nil if it is. before
// is the member's high-water mark from before the dial.
func (f *Filter) verifyMember(h bus.Hello, before member.HighWaterMark) error {
	if h.ClusterID != f.Dir.ClusterID() {
		if h.Rejoins {
			return ErrRejoins
		}
		return ErrNoMember
	}
	err := f.CopyDetector.Dialled(before, f.claim(h))
	if err == nil && !f.Group.IsRecorded(&h) {
		err = errors.New("its data directory is not the one on record")
	}
	return err
}

// IsVerdict reports whether an error is this node's own finding that another node's data directory is superseded, as
// opposed to another node's refusal of this one.
func IsVerdict(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), member.Superseded) && !errors.As(err, new(*bus.Refusal))
}

// exclude logs that a process runs from an old data directory, and dials it to deliver that verdict. The process might
// never dial this node by itself: if its copy dates from before this node's admission, it leads a cluster without this
// node.
func (f *Filter) exclude(address string, stale bus.Hello, verdict error) {
	f.LimitedLog.Error("member excluded from the quorum", "peer", stale.NodeID, "error", verdict)
	f.Bus.Refuse(address, stale, verdict) // errors are ignored: the next dial of the excluded member repeats the refusal
}
