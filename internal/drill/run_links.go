package drill

import (
	"errors"
	"time"
)

// These kinds of fault cut a single link, whose ends still reach each other through a third node.
const (
	FollowersLink = "bridge-followers"
	LeaderLink    = "bridge-leader"
)

// LinkCut is how long a link stays cut: until its connections have timed out, and what they held is lost.
const LinkCut = 3 * time.Second

// LinkStep returns a Step that cuts a link while during runs. No client may notice that, so none is exempt.
func LinkStep(kind, ends string, cut func(bool) error, during func()) Step {
	return Step{Kind: kind, Victim: ends, Break: func() error {
		if err := cut(true); err != nil {
			return errors.Join(err, cut(false))
		}
		during()
		return cut(false)
	}}
}

// LeaderLinkStep returns a Step that cuts the link between the leader and the follower at addr, which then cannot serve.
func LeaderLinkStep(follower, addr string, cut func(bool) error, awaitReady func() error) Step {
	return Step{
		Kind: LeaderLink, Victim: follower, Addr: addr, Return: Rejoin, AwaitReady: awaitReady,
		Break:  func() error { return cut(true) },
		Repair: func() error { return cut(false) },
	}
}
