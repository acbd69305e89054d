package outbox

import (
	"math"
	"time"
)

// Delay decides how long requests wait for others, to share a log entry with them. Clients
// that have just been answered are likely to send again at once. One entry for all of them costs
// hardly more than one for the first: an fsync on every node, and a dozen wakeups. So the next entry
// waits until those who were just answered are back, or until no more come. Without this, the
// clients would form two halves: one waits for its entry while the other one sends. A request that
// comes when nobody has just been answered never waits.
type Delay struct {
	senders int           // that the next entry may have: connections of this node, and other nodes
	took    time.Duration // from the start of their entry until they were answered
	at      time.Time     // when they were answered; after that, when the first sender was waiting
	back    bool          // a sender has been waiting since they were answered
}

// Answered is called after an entry. senders are those that it had, and those that wait already.
func (d *Delay) Answered(senders int, start time.Time) {
	const longest = 20 * time.Millisecond // a slower entry was an exception, and says nothing about the next
	d.senders, d.at, d.back = senders, time.Now(), false
	d.took = min(d.at.Sub(start), longest)
}

// Wait returns when it is time to send. waiting returns how many senders wait, and has wake
// signalled as soon as they are count.
func (d *Delay) Wait(waiting func(count int) int, wake <-chan struct{}) {
	d.WaitAtMost(math.MaxInt64, waiting, wake)
}

// WaitAtMost is Wait with a bound on the time since the first sender was back.
func (d *Delay) WaitAtMost(longest time.Duration, waiting func(count int) int, wake <-chan struct{}) {
	longest = min(longest, 2*d.took)
	if d.senders <= 1 {
		return // there are no others to wait for
	}
	for before := -1; time.Since(d.at) < longest; {
		now := waiting(d.senders)
		if now >= d.senders || now == before {
			return
		}
		if now > 0 && !d.back { // to write many replies takes time, too
			d.at, d.back = time.Now(), true
		}
		before = now
		timer := time.NewTimer(min(d.patience(), longest-time.Since(d.at)))
		select {
		case <-wake: // enough senders wait, or another node has sent
			before = -1
		case <-timer.C:
		}
		timer.Stop()
	}
}

// patience returns how long Wait waits for the next sender. Many senders come with longer gaps,
// because the first are back while the last still wait for their replies.
func (d *Delay) patience() time.Duration {
	const many = 16
	if d.senders > many {
		return d.took
	}
	return d.took / 4
}
