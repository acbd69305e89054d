// Package guess slows down clients that guess passwords.
package guess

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
//   - The answer to a wrong password comes later each time. Both the recent wrong passwords from the
//     client's address count, and those for the same user from anywhere.
//   - Some clients do not wait for the answer, and guess on other connections meanwhile. So the
//     delays of all answers to an address are added up, as if it waited for one after the other.
//     When it is too far ahead, its next passwords are not checked before their time.
//   - The same wrong password again is answered late too, but is no guess and does not add up: it is an application with an
//     outdated setting.
//
// A right password is answered at once, unless it comes from such an address. Where somebody has
// logged in before, guessing must not lock out the neighbors: it takes many more guesses until they
// have to wait, the wait is short, and it only concerns the user whose password is being guessed.
type Throttle struct {
	mu            sync.Mutex
	seed          maphash.Seed
	recent, older map[string]*guesser // by address and by user; older is dropped when recent is full
}

type guesser struct {
	wrong     float64   // recent wrong passwords
	at        time.Time // when wrong was right
	busy      time.Time // when the last answer would be due, if the address waited for each
	guessed   float64   // of a user: those of them that were new
	known     []uint64  // of a user: hashes of the last ones
	neighbors bool      // somebody has logged in from this address, or it is this machine
}

const (
	maxGuessers  = 10000            // in each map
	maxKnown     = 16               // wrong passwords that are remembered for a user
	maxWrong     = 13               // so many make the longest delay
	wrongForgets = 10 * time.Second // one wrong password is forgotten after this time
	LongestDelay = 5 * time.Second  // of the answer to one wrong password
	mayBeAhead   = 2 * LongestDelay // how far an address can be ahead without a wait
	aheadMost    = time.Minute      // beyond that: so long it has to be quiet at most

	// The same where somebody has logged in before.
	neighborsMayBeAhead = 100 * LongestDelay
	fewGuesses          = 10          // new wrong passwords of a user that make nobody wait
	neighborsWait       = time.Second // the longest wait for one login
)

// Verdict is the result of checking a password.
type Verdict int

const (
	Undecided Verdict = iota // the password could not be checked
	Right
	Wrong
)

// Check runs try, which checks a password from an address for a user, when it is time for that. It
// returns when the client may have the verdict. If ctx ends first, try may not have run.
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
		ctxtime.Sleep(ctx, g.wrong(address, user, password, time.Now())-time.Since(begun))
	}
}

// before returns how long an address that has waited so far has to wait on before its next password
// is checked. The caller has to ask again after that time.
func (g *Throttle) before(address, user string, waited time.Duration, now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	from := g.find("address "+address, now)
	wait := from.busy.Add(-from.mayBeAhead()).Sub(now)
	if from.neighbors {
		wait = min(wait, neighborsWait-waited)
	}
	if wait > 0 && from.neighbors && g.findUser(user, now).guessed < fewGuesses {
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
	from.busy = from.busy.Add(min(delay, from.mayBeAhead()+aheadMost-from.busy.Sub(now)))
	return delay
}

func (g *guesser) mayBeAhead() time.Duration {
	if g.neighbors {
		return neighborsMayBeAhead
	}
	return mayBeAhead
}

// right remembers that somebody has logged in from an address.
func (g *Throttle) right(address string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.find("address "+address, now).neighbors = true
}

func (g *Throttle) findUser(name string, now time.Time) *guesser {
	return g.find("user "+name[:min(len(name), 64)], now)
}

// find needs g.mu.
func (g *Throttle) find(key string, now time.Time) *guesser {
	if g.recent == nil {
		g.seed = maphash.MakeSeed()
	}
	found := g.recent[key]
	if found == nil {
		found = g.older[key]
		if found == nil {
			found = &guesser{at: now, neighbors: key == "address "+localAddress}
		}
		if g.recent == nil || len(g.recent) >= maxGuessers {
			g.recent, g.older = map[string]*guesser{}, g.recent
		}
		g.recent[key] = found
	}
	forgotten := float64(now.Sub(found.at)) / float64(wrongForgets)
	found.wrong = max(found.wrong-forgotten, 0)
	found.guessed = max(found.guessed-forgotten, 0)
	found.at = now
	return found
}

// localAddress stands for all clients of this machine.
const localAddress = "local"

// Address returns the part of an address that one client can hardly change. With IPv6 that
// is the network.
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
