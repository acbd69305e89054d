package virtual

import (
	"slices"
	"time"
)

// Degradation is how a wire fails by halves. The zero value is a sound wire.
type Degradation struct {
	Delay    time.Duration // added to each packet
	Rate     int           // bytes a second, shared by the connections that have data in flight
	Loss     float64       // the probability that a packet has to be sent again
	MTU      int           // a longer write never arrives, and holds up its connection
	Firewall bool          // nothing arrives on connections that the sender has dialled
}

// Throttle lets a host run only at the beginning of each period, as a CPU quota does. Packets wait for that, but timers do not.
type Throttle struct{ Runs, Period time.Duration }

const (
	segmentBytes   = 8 << 10                // in which a thin or lossy wire carries a long write
	retransmission = 200 * time.Millisecond // TCP's shortest timeout on Linux
	routerQueue    = 50 * time.Millisecond  // at a thin wire that another connection fills
)

// Degrade applies a degradation to wires until Repair.
func (n *Network) Degrade(degradation Degradation, wires ...Wire) {
	n.change(func() {
		for _, w := range wires {
			n.degradations[w] = degradation
		}
	})
}

// SetThrottle throttles a host until Repair.
func (n *Network) SetThrottle(host string, t Throttle) { n.change(func() { n.throttles[host] = t }) }

// Carried returns the bytes that were written to a wire.
func (n *Network) Carried(w Wire) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.carried[w]
}

// next returns the first moment from at on in which the host runs.
func (t Throttle) next(at time.Time) time.Time {
	began := at.Truncate(t.Period)
	if t.Period == 0 || at.Sub(began) < t.Runs {
		return at
	}
	return began.Add(t.Period)
}

// endDegradations also delivers what the degradations have held up.
func (n *Network) endDegradations() {
	now := time.Now()
	for e := range n.ends {
		if n.degradations[e.in] == (Degradation{}) {
			continue
		}
		e.last, e.peer.sending = now, now
		for i := range e.packets {
			e.packets[i].at, e.packets[i].dropped = now, false
		}
	}
	clear(n.degradations)
	clear(n.throttles)
}

// transmit sends a write as its wire allows.
func (e *end) transmit(data []byte) {
	wire := e.peer.in
	degradation := e.network.degradations[wire]
	e.network.carried[wire] += len(data)
	switch {
	case degradation.MTU > 0 && len(data) > degradation.MTU, degradation.Firewall && e.dialled:
		e.drop(data)
	case degradation.Rate > 0 || degradation.Loss > 0:
		for segment := range slices.Chunk(data, segmentBytes) {
			resent := e.network.retransmissions(degradation)
			if e.deliveryTimeout > 0 && resent > e.deliveryTimeout {
				e.drop(segment)
			} else {
				e.send(segment, resent+e.queue(degradation, len(segment)))
			}
		}
	default:
		e.send(data, 0)
	}
}

// retransmissions returns how long a segment is held up by a lossy wire.
func (n *Network) retransmissions(degradation Degradation) (wait time.Duration) {
	for timeout := retransmission; n.dice.Float64() < degradation.Loss; timeout *= 2 {
		wait += timeout
	}
	return wait
}

// queue returns how long a segment waits for a thin wire.
func (e *end) queue(degradation Degradation, bytes int) (wait time.Duration) {
	if degradation.Rate == 0 {
		return 0
	}
	now, senders := time.Now(), 1
	for other := range e.network.ends {
		if other != e && other.in == e.in && other.sending.After(now) && other.sending.After(e.sending) {
			senders++
			wait = max(wait, min(other.sending.Sub(now), routerQueue))
		}
	}
	queued := max(e.sending.Sub(now), 0) + time.Duration(senders*bytes)*time.Second/time.Duration(degradation.Rate)
	e.sending = now.Add(queued)
	return wait + queued
}

// drop sends a packet that arrives only once its wire is repaired, unless the delivery timeout has ended the connection by then.
func (e *end) drop(data []byte) {
	e.peer.packets = append(e.peer.packets, packet{data: data, dropped: true})
	if e.deliveryTimeout == 0 {
		return
	}
	time.AfterFunc(e.deliveryTimeout, func() {
		e.network.change(func() {
			if i := slices.IndexFunc(e.peer.packets, func(p packet) bool { return p.dropped }); i >= 0 {
				e.reset = true
				e.peer.packets = e.peer.packets[:i]
			}
		})
	})
}

// SetDeliveryTimeout is TCP_USER_TIMEOUT, for the packets that a Degradation drops.
func (e *end) SetDeliveryTimeout(within time.Duration) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.deliveryTimeout = within
}

// Undelivered is SIOCOUTQ: the written bytes that have not reached the other host.
func (e *end) Undelivered() (bytes int) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	for _, p := range e.peer.packets {
		if bytes > 0 || p.dropped || e.network.stops(e.peer.in) || p.at.After(time.Now()) {
			bytes += len(p.data)
		}
	}
	return bytes
}
