// Package loginthrottle slows down clients that guess passwords.
package loginthrottle

import (
	"context"
	"hash/maphash"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"holdfast/internal/ctxtime"
)

// Throttle delays the checking of passwords. Its zero value is ready, and it is safe for concurrent use.
//
//   - The answer to a wrong password is delayed. The delay grows exponentially with the recent wrong passwords, both
//     those from the client's address and those for the same user from anywhere.
//   - Some clients do not wait for the answer, and guess on other connections meanwhile. The delays of all answers to
//     an address are therefore added up, as if it waited for one after the other. The time by which that sum reaches
//     into the future is the address's lead. While the lead is too long, its next passwords wait before they are
//     checked.
//   - A repeated wrong password is answered late too, but adds nothing to the lead, because it is not a guess: it comes
//     from an application with an outdated setting.
//
// A right password is answered at once, unless its address has too long a lead. An address from which somebody has
// logged in before is known to be good, and a guesser there must not lock out the other clients: its lead may be much
// longer, the wait is short, and it applies only to the user whose password is being guessed.
type Throttle struct {
	mu            sync.Mutex
	seed          maphash.Seed
	recent, older map[string]*history // two generations, keyed by address or by user; older is dropped when recent is full
	hurried       time.Time           // until when answers are delayed by hurriedDelay at most: see Hurry
}

// history records the recent wrong passwords from one address, or for one user.
type history struct {
	wrong float64   // number of recent wrong passwords; it decays by one in each decayInterval
	at    time.Time // when the counters wrong and guessed were last reduced for the time that has passed
	// For an address, busy is when its last answer would be due if the delays of its wrong passwords ran one after the
	// other. busy minus now is the address's lead: see Throttle.
	busy      time.Time
	guessed   float64  // users only: how many of the recent wrong passwords were new, and not repetitions
	known     []uint64 // users only: hashes of the latest wrong passwords, to recognize repetitions
	knownGood bool     // addresses only: somebody has logged in from the address, or it is this machine
}

const (
	maxHistories  = 10000            // limits each of the maps Throttle.recent and Throttle.older
	maxKnown      = 16               // how many wrong passwords are remembered for a user
	maxWrong      = 13               // the count of wrong passwords at which the delay reaches LongestDelay
	decayInterval = 10 * time.Second // one wrong password is forgotten after this time
	LongestDelay  = 5 * time.Second  // the longest delay of the answer to one wrong password
	maxLead       = 2 * LongestDelay // the lead (see Throttle) that an address may have before its logins wait
	// maxExcessLead is the most by which an address's lead (its accumulated delay: see Throttle) can exceed its limit.
	// It bounds how long the address is locked out.
	maxExcessLead = time.Minute

	// knownGoodMaxLead replaces maxLead for an address from which somebody has logged in before.
	knownGoodMaxLead = 100 * LongestDelay
	fewGuesses       = 10          // with fewer recent guesses for a user, its logins from a known good address never wait
	knownGoodMaxWait = time.Second // the longest wait for one login from a known good address
)

// Verdict is the result of checking a password.
type Verdict int

const (
	Undecided Verdict = iota // the password could not be checked
	Right
	Wrong
)

// Check throttles a login from an address for a user. It waits until the password may be checked, runs try to check it,
// and after a wrong password also sleeps for the delay. If ctx ends first, try may not have run.
func (g *Throttle) Check(ctx context.Context, address, user, password string, try func() Verdict) {
	for waited := time.Duration(0); ; {
		wait := g.before(address, user, waited, time.Now())
		if wait == 0 {
			break
		}
		if !ctxtime.Sleep(ctx, wait) {
			return
		}
		waited += wait
	}
	begun := time.Now()
	verdict := try()
	switch verdict {
	case Right:
		g.right(address, time.Now())
	case Wrong:
		ctxtime.Sleep(ctx, min(g.longestDelay(), g.wrong(address, user, password, time.Now()))-time.Since(begun))
	}
}

const (
	hurriedTime  = 5 * time.Second
	hurriedDelay = 100 * time.Millisecond
)

// Hurry shortens the delays of answers for a few seconds. After a revocation, many agents try the revoked password, and
// each has to know the answer before it closes its clients' connections. A guesser gains nothing, because the full delays
// still add to its lead.
func (g *Throttle) Hurry() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.hurried = time.Now().Add(hurriedTime)
}

func (g *Throttle) longestDelay() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Now().Before(g.hurried) {
		return hurriedDelay
	}
	return LongestDelay
}

// before returns how much longer a login has to wait before its password is checked, given how long it has waited so
// far. Unless the result is 0, the caller has to ask again after that time.
func (g *Throttle) before(address, user string, waited time.Duration, now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	from := g.find("address "+address, now)
	wait := from.busy.Add(-from.maxLead()).Sub(now)
	if from.knownGood {
		wait = min(wait, knownGoodMaxWait-waited)
	}
	if wait > 0 && from.knownGood && g.findUser(user, now).guessed < fewGuesses {
		return 0
	}
	return max(wait, 0)
}

// wrong counts a wrong password, and returns how long to wait before the answer.
func (g *Throttle) wrong(address, user, password string, now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	from, to := g.find("address "+address, now), g.findUser(user, now)
	from.wrong = min(from.wrong+1, maxWrong)
	to.wrong = min(to.wrong+1, maxWrong)
	delay := min(time.Millisecond<<int(math.Round(max(from.wrong, to.wrong))), LongestDelay)
	guess := maphash.Comparable(g.seed, [2]string{user, password})
	if slices.Contains(to.known, guess) {
		return delay
	}
	to.known = append(to.known[max(0, len(to.known)-maxKnown+1):], guess)
	to.guessed = min(to.guessed+1, maxWrong)
	if from.busy.Before(now) {
		from.busy = now
	}
	from.busy = from.busy.Add(min(delay, from.maxLead()+maxExcessLead-from.busy.Sub(now)))
	return delay
}

func (g *history) maxLead() time.Duration {
	if g.knownGood {
		return knownGoodMaxLead
	}
	return maxLead
}

// right remembers that somebody has logged in from an address.
func (g *Throttle) right(address string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.find("address "+address, now).knownGood = true
}

func (g *Throttle) findUser(name string, now time.Time) *history {
	return g.find("user "+name[:min(len(name), 64)], now)
}

// find returns the history of an address or a user, with the decay up to now applied. It creates a missing one. The
// caller holds g.mu.
func (g *Throttle) find(key string, now time.Time) *history {
	if g.recent == nil {
		g.seed = maphash.MakeSeed()
	}
	found := g.recent[key]
	if found == nil {
		found = g.older[key]
		if found == nil {
			found = &history{at: now, knownGood: key == "address "+localAddress}
		}
		if g.recent == nil || len(g.recent) >= maxHistories {
			g.recent, g.older = map[string]*history{}, g.recent
		}
		g.recent[key] = found
	}
	forgotten := float64(now.Sub(found.at)) / float64(decayInterval)
	found.wrong = max(found.wrong-forgotten, 0)
	found.guessed = max(found.guessed-forgotten, 0)
	found.at = now
	return found
}

// localAddress stands for all clients of this machine.
const localAddress = "local"

// Address returns the key by which a client is throttled: the part of its address that it can hardly change. For IPv6
// that is the /64 network.
func Address(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || tcp.IP.IsLoopback() {
		return localAddress
	}
	ip := tcp.AddrPort().Addr().Unmap()
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return ip.String()
}
