package session

import "slices"

// Retry says what suggests that a dropped write was a real login and not a late write.
//
// A fence cannot tell the two apart if the login has lost its fencing token. But the user then tries again at once,
// whereas a late write goes unnoticed. So the History notes which drops a login follows:
//
//  1. If the key held a session, as after a logout that leaves a notice, any login of that user counts. The dropped
//     write has ended that session, so the second attempt has a new id.
//  2. If the key was missing, only a login on that key counts. Most frameworks replace an unknown id and so never log in
//     there, while a session's lifetime often ends with a late write and a new login.
//  3. A login counts for one drop, because several requests can be late for the same logout.
//
// A user may also return right after a real late write, so DroppedLogins asks for several such drops, and a majority.
type Retry uint8

const (
	NoLogin      Retry = iota // the write had a fencing token, was blocked on purpose, or was only observed
	OnMissingKey              // the write may have been a login, and would have created the key
	OnSession                 // the write may have been a login, and would have replaced a session
	Retried                   // a login has followed
)

const (
	retryShift   = 4        // position of Retry in the encoded Cause
	retryWindow  = 60_000   // milliseconds after a drop within which a login counts as a second attempt
	retryMemory  = 3600_000 // milliseconds for which DroppedLogins counts a drop
	leastRetries = 3
)

// SawLogin records an attempt of a user to log in on a key, at the time now.
func (h *History) SawLogin(prefix string, key Handle, user []byte, now int64, undo Undo) {
	for i, d := range slices.Backward(h.drops) {
		if d.At < now-retryWindow {
			return
		}
		isUsers := d.User == string(user) || d.User == "" && d.Handle == key // an unreadable value names nobody
		if d.Prefix != prefix || !isUsers || d.Retry == NoLogin || d.Retry == OnMissingKey && d.Handle != key {
			continue
		}
		if d.Retry != Retried {
			changed := slices.Clone(h.drops)
			changed[i].Retry = Retried
			h.setDrops(changed, undo)
		}
		return
	}
}

func (h *History) setDrops(drops []Drop, undo Undo) {
	old := h.drops
	h.drops = drops
	undo(func() { h.drops = old })
}

// forgetRetries resets Drop.Retry under the rules whose MARK or FENCE has changed, which is how an operator
// stops the loss of logins.
func (h *History) forgetRetries(before, after *Rules, undo Undo) {
	drops := slices.Clone(h.drops)
	for i, d := range drops {
		old, rule := before.Of(d.Prefix), after.Of(d.Prefix)
		if old == nil || rule == nil || rule.Marks != old.Marks || rule.Fence != old.Fence || rule.FenceAll != old.FenceAll {
			drops[i].Retry = NoLogin
		}
	}
	h.setDrops(drops, undo)
}

// DroppedLogins returns the number of real logins under a prefix that a fence seems to have dropped in the hour before
// now. It returns 0 if they are too few to be told from chance.
func (h *History) DroppedLogins(prefix string, now int64) int {
	retried, suspected := map[Handle]bool{}, map[Handle]bool{}
	count := 0
	for _, d := range h.drops {
		if d.Prefix != prefix || d.At < now-retryMemory || d.Retry < OnSession {
			continue
		}
		suspected[d.Handle] = true
		if d.Retry == Retried {
			retried[d.Handle] = true
			count++
		}
	}
	if count < leastRetries || 2*len(retried) < len(suspected) {
		return 0
	}
	return count
}
