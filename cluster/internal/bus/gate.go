package bus

import "log/slog"

// Gate decides whom this node talks to, and what it makes of being refused.
type Gate interface {
	// Hello returns what this node says of itself to the node with an id, or "" if that is not known.
	Hello(to string) Hello

	// CheckHello returns the reason to refuse a node that has dialled this one, or nil.
	CheckHello(theirs Hello) error
	// Introduced is called when the link of such a node has been accepted.
	Introduced(theirs Hello)
	// HeedVerdict is called when a node has dialled this one only to refuse it: see Bus.Refuse.
	HeedVerdict(by Hello)

	// Expect is called before each dial. Its result judges the answer, which may be a refusal.
	Expect(address, id string) func(theirs Hello) error
	// ExpectMember is called before Peers dials. Its result says why the node that has answered is not that member.
	ExpectMember(id string) func(theirs Hello) error
	// Rejected is called with such a reason, once nothing of that node counts any more.
	Rejected(address string, theirs Hello, why error)
	// DialFailed is called whenever Peers gets no link. log is limited for that member.
	DialFailed(id string, err error, log *slog.Logger)
}
