package loginthrottle

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// guess tries a password that was never tried before.
func guess(ctx context.Context, g *Throttle, address string, right func() bool) bool {
	verdict := Wrong
	g.Check(ctx, address, "default", rand.Text(), func() Verdict {
		if right() {
			verdict = Right
		}
		return verdict
	})
	return verdict == Right
}

// Workers with an outdated password try it for ever. That delays no other login from their host.
func TestRepeatedPasswordIsNoGuess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Throttle
		for range 1000 {
			go g.Check(t.Context(), localAddress, "shop", "outdated", func() Verdict { return Wrong })
			time.Sleep(10 * time.Millisecond)
		}
		begun := time.Now()
		if !guess(t.Context(), &g, localAddress, func() bool { return true }) || time.Since(begun) > 0 {
			t.Errorf("the right password took %v", time.Since(begun))
		}
		time.Sleep(LongestDelay)
	})
}

// Each wrong password is answered later than the one before, up to a limit. The right password of
// others is answered at once.
func TestWrongPasswordsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Throttle
		login := func(address string, right bool) time.Duration {
			t.Helper()
			begun := time.Now()
			if got := guess(t.Context(), &g, address, func() bool { return right }); got != right {
				t.Errorf("%s: got %v, want %v", address, got, right)
			}
			return time.Since(begun)
		}
		last := time.Duration(0)
		for i := range 30 {
			took := login("192.0.2.1", false)
			if took < last || i < 10 && took == last {
				t.Errorf("guess %d took %v, the one before %v", i, took, last)
			}
			last = took
			if took := login("192.0.2.2", true); took != 0 {
				t.Errorf("somebody else after guess %d took %v", i, took)
			}
		}
		if last != LongestDelay {
			t.Errorf("the last guess took %v", last)
		}
		if took := login("192.0.2.3", false); took != LongestDelay { // the same user, guessed from elsewhere
			t.Errorf("a guess from another address took %v", took)
		}
		time.Sleep(5 * time.Minute)
		if took := login("192.0.2.1", false); took > 10*time.Millisecond {
			t.Errorf("a guess after five minutes took %v", took)
		}
	})
}

// Many connections that do not wait for answers hardly help to guess faster. But where somebody has
// logged in before, they do not lock out the neighbors.
func TestParallelGuesses(t *testing.T) {
	for _, test := range []struct {
		name, address string
		known         bool  // somebody has logged in from there
		most          int64 // guesses in ten minutes
	}{
		{"from a strange address", "192.0.2.1", false, 150},
		{"beside a client", "192.0.2.1", true, 100 * 600},
		{"on this machine", localAddress, false, 100 * 600},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var g Throttle
				right := func(address string, most time.Duration) {
					t.Helper()
					begun := time.Now()
					if ok := guess(t.Context(), &g, address, func() bool { return true }); !ok || time.Since(begun) > most {
						t.Errorf("the right password from %s: %v after %v", address, ok, time.Since(begun))
					}
				}
				if test.known {
					right(test.address, 0)
				}
				if test.known || test.address == localAddress {
					for range 50 { // a few guesses hold up no neighbor
						go guess(t.Context(), &g, test.address, func() bool { return false })
					}
					synctest.Wait()
					right(test.address, 0)
				}
				attack, end := context.WithTimeout(t.Context(), 10*time.Minute)
				defer end()
				var guessed atomic.Int64
				for range 100 {
					go func() {
						for ; attack.Err() == nil; time.Sleep(10 * time.Millisecond) { // to connect takes time, too
							// An attacker gives up as soon as the password has been found wrong, and
							// the server closes the connection after ten seconds.
							connection, leave := context.WithTimeout(attack, 10*time.Second)
							guess(connection, &g, test.address, func() bool { guessed.Add(1); leave(); return false })
							leave()
						}
					}()
				}
				time.Sleep(5 * time.Minute)
				right("192.0.2.2", 0)
				if test.known || test.address == localAddress {
					right(test.address, knownGoodMaxWait)
				}
				time.Sleep(5*time.Minute + time.Second)
				t.Logf("%d guesses in ten minutes", guessed.Load())
				if guessed.Load() > test.most+200 {
					t.Errorf("want at most %d", test.most)
				}
			})
		})
	}
}
