package bus

import "log/slog"

// PeerFilter decides which nodes this node talks to, and how it reacts when another node refuses it. Package peerfilter
// implements it.
type PeerFilter interface {
	// Hello returns the hello that this node sends to another node. The argument is that node's id, or "" if it is not
	// known yet.
	Hello(to string) Hello

	// CheckHello returns the reason to refuse a node that has dialled this one, or nil.
	CheckHello(theirs Hello) error
	// Introduced is called when a link that another node has dialled has been accepted.
	Introduced(theirs Hello)
	// HandleExclusion is called when a node has dialled this one only to refuse it: see Bus.Refuse.
	HandleExclusion(by Hello)

	// Expect is called by Bus.Dial before it dials the node id at address. It returns a function that checks the other
	// node's hello, which may be a refusal.
	Expect(address, id string) func(theirs Hello) error
	// ExpectMember is called before Peers dials the member id. It returns a function that fails if the answering
	// process is not that member.
	ExpectMember(id string) func(theirs Hello) error
	// Rejected is called when the check from ExpectMember has failed, after the link is closed and the member's process
	// is no longer trusted.
	Rejected(address string, theirs Hello, why error)
	// DialFailed is called whenever Peers fails to open a link to the member id. log is rate-limited for that member.
	DialFailed(id string, err error, log *slog.Logger)
}
