//go:build linux

package host

import (
	"container/heap"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Weather says how a wire treats packets.
type Weather struct {
	Delay  time.Duration // of each packet
	Jitter time.Duration // random extra delay of each packet, at most: packets overtake each other
	// Probabilities that a packet is lost, arrives twice, or skips the delay.
	Loss, Duplicate, Reorder float64
}

// Wire carries packets one way.
type Wire struct {
	to   *os.File
	wake chan struct{}
	end  chan struct{}

	cut       atomic.Bool
	carried   atomic.Int64
	dropped   atomic.Int64
	mu        sync.Mutex
	dice      *rand.Rand
	weather   Weather
	inflight  inflight
	sequences uint64
}

// maxInflight bounds the packets on a wire. Further packets are lost, as in a router.
const maxInflight = 1000

func newWire(to *os.File, seed uint64, from, target int) *Wire {
	w := &Wire{to: to, wake: make(chan struct{}, 1), end: make(chan struct{}), dice: rand.New(rand.NewPCG(seed, uint64(from)<<8|uint64(target)))}
	go w.deliver()
	return w
}

// Cut makes the wire lose every new packet, or ends that. Packets already in flight arrive.
func (w *Wire) Cut(cut bool) { w.cut.Store(cut) }

// SetWeather changes how the wire treats packets from now on.
func (w *Wire) SetWeather(weather Weather) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.weather = weather
}

// Carried counts the packets that arrived and those that were lost.
func (w *Wire) Carried() (carried, dropped int64) { return w.carried.Load(), w.dropped.Load() }

func (w *Wire) send(packet []byte) {
	if w.cut.Load() {
		w.dropped.Add(1)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.weather
	if w.dice.Float64() < now.Loss {
		w.dropped.Add(1)
		return
	}
	copies := 1
	if w.dice.Float64() < now.Duplicate {
		copies = 2
	}
	for range copies {
		w.sendOne(packet, now)
	}
}

func (w *Wire) sendOne(packet []byte, now Weather) {
	delay := now.Delay
	if now.Jitter > 0 {
		delay += time.Duration(w.dice.Int64N(int64(now.Jitter)))
	}
	if w.dice.Float64() < now.Reorder {
		delay = 0
	}
	if delay == 0 && (len(w.inflight) == 0 || now.Reorder > 0) {
		w.to.Write(packet)
		w.carried.Add(1)
		return
	}
	if len(w.inflight) == maxInflight {
		w.dropped.Add(1)
		return
	}
	w.sequences++
	heap.Push(&w.inflight, late{time.Now().Add(delay), w.sequences, append([]byte(nil), packet...)})
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// deliver hands delayed packets over when they are due.
func (w *Wire) deliver() {
	timer := time.NewTimer(0) // wall time: it delays packets, and gives up on nothing
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-w.wake:
		case <-w.end:
			return
		}
		w.mu.Lock()
		for len(w.inflight) > 0 {
			if wait := time.Until(w.inflight[0].due); wait > 0 {
				timer.Reset(wait)
				break
			}
			packet := heap.Pop(&w.inflight).(late)
			w.to.Write(packet.data)
			w.carried.Add(1)
		}
		w.mu.Unlock()
	}
}

func (w *Wire) close() { close(w.end) }

// late is a packet in flight.
type late struct {
	due      time.Time
	sequence uint64
	data     []byte
}

// inflight is a heap. The packet that is due next is on top.
type inflight []late

func (u inflight) Len() int { return len(u) }
func (u inflight) Less(i, j int) bool {
	if !u[i].due.Equal(u[j].due) {
		return u[i].due.Before(u[j].due)
	}
	return u[i].sequence < u[j].sequence
}
func (u inflight) Swap(i, j int) { u[i], u[j] = u[j], u[i] }
func (u *inflight) Push(x any)   { *u = append(*u, x.(late)) }
func (u *inflight) Pop() any {
	last := (*u)[len(*u)-1]
	(*u)[len(*u)-1] = late{}
	*u = (*u)[:len(*u)-1]
	return last
}
