package outbox

import (
	"math"
	"time"
)

// Delay decides how long requests wait for others so that they share one batch or log entry (group commit).
//
// Clients that have just been answered are likely to send again at once. An entry costs an fsync on every node and many
// thread wakeups, whether it is for one client or for all. The next entry therefore waits until those senders have sent
// again, or until no more arrive. Without the delay, the clients would split into two halves, one waiting for its entry
// while the other sends. A request never waits if nobody has just been answered.
type Delay struct {
	senders        int           // senders expected for the next entry: local connections and other nodes
	took           time.Duration // latency of the previous entry, from its start to its answer; at most 20 ms
	at             time.Time     // start of the wait: the time of the previous answer, then of the first sender's arrival
	senderReturned bool          // whether a sender has arrived since the previous answer
}

// Answered records that the entry or batch begun at start has been answered. senders counts the senders that it carried
// plus those that are already waiting.
func (d *Delay) Answered(senders int, start time.Time) {
	const longest = 20 * time.Millisecond // a slower entry is an outlier, and does not predict the next one
	d.senders, d.at, d.senderReturned = senders, time.Now(), false
	d.took = min(d.at.Sub(start), longest)
}

// Wait blocks until the next batch should be sent. The callback waiting must return how many senders are waiting, and
// arrange for wake to be signalled once there are count of them.
func (d *Delay) Wait(waiting func(count int) int, wake <-chan struct{}) {
	d.WaitAtMost(math.MaxInt64, waiting, wake)
}

// WaitAtMost is like Wait, but waits at most for the given duration after the first sender has arrived.
func (d *Delay) WaitAtMost(longest time.Duration, waiting func(count int) int, wake <-chan struct{}) {
	longest = min(longest, 2*d.took)
	if d.senders <= 1 {
		return // a single sender has nobody to share an entry with
	}
	for before := -1; time.Since(d.at) < longest; {
		now := waiting(d.senders)
		if now >= d.senders || now == before {
			return
		}
		if now > 0 && !d.senderReturned {
			// Measure the wait from the first sender's arrival, because writing the previous entry's many replies takes
			// time too.
			d.at, d.senderReturned = time.Now(), true
		}
		before = now
		timer := time.NewTimer(min(d.arrivalTimeout(), longest-time.Since(d.at)))
		select {
		case <-wake: // enough senders are waiting, or another node has sent a batch
			before = -1
		case <-timer.C:
		}
		timer.Stop()
	}
}

// arrivalTimeout returns how long Wait waits for one more sender. With many senders the gaps between arrivals are
// longer, because the first senders have sent again while the last still wait for their replies.
func (d *Delay) arrivalTimeout() time.Duration {
	const many = 16
	if d.senders > many {
		return d.took
	}
	return d.took / 4
}
