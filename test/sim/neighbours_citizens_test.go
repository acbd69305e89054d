package sim

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

// undisturbed is the longest wait without a fault. A command takes some milliseconds.
const undisturbed = 300 * time.Millisecond

// want runs a command of a well-behaved client. want is its reply, or "" if any is right.
func (s *street) want(c *respClient, want string, words ...string) (ok bool) {
	begun, before := time.Now(), s.now.Load()
	got, err := c.do(words...)
	took, now := time.Since(begun), s.now.Load()
	switch {
	case err != nil || want != "" && got != want:
		s.fail(cmp.Or(now.kind, kindIsolation), "%.60q got %q, %v after %v; want %q", words, got, err, took, want)
		return false
	case took > deadline:
		s.fail(kindDeadline, "%.60q took %v", words, took)
	case took > undisturbed && !now.fault && !before.fault:
		s.fail(kindIsolation, "%.60q took %v", words, took)
	}
	return true
}

// logIn connects to the agent as the user "shop".
func (s *street) logIn() *respClient {
	c := s.dial(s.agent.ip)
	s.want(c, "OK", "AUTH", "shop", *s.password.Load())
	return c
}

// startCitizens starts the well-behaved clients. Each knows every reply that it must get.
func (s *street) startCitizens() {
	all, run := &crowd{}, fmt.Sprint(time.Since(s.start).Milliseconds())
	s.citizens = all
	// Each repeats a step with a rising number, until one fails.
	live := func(c *respClient, step func(c *respClient, n int) bool) {
		all.conns = append(all.conns, c)
		n, ok := 0, true
		all.repeat(60*time.Millisecond, func() {
			if ok && !s.quiet.Load() {
				n++
				ok = step(c, n)
			}
		})
	}
	for name, c := range map[string]*respClient{"own:" + run: s.dial(s.agent.ip), "shop:" + run: s.logIn()} {
		live(c, func(c *respClient, n int) bool {
			count := strconv.Itoa(n)
			return s.want(c, count, "INCR", name) && s.want(c, count, "GET", name) && s.want(c, "", "HGETALL", "h")
		})
	}

	// A subscriber and a worker get each number once and in order, and soon after it was sent.
	receives := func(c *respClient, sent *atomic.Int64, prefix string, ask ...string) {
		live(c, func(c *respClient, n int) bool {
			if len(ask) > 0 {
				c.send(ask...)
			}
			for due := false; !all.stopped.Load(); due = sent.Load() >= int64(n) {
				timeout := time.Second
				if due {
					timeout = deadline
				}
				got, err := c.within(timeout)
				if errors.Is(err, os.ErrDeadlineExceeded) && !due {
					continue
				}
				if want := fmt.Sprint(prefix, n); got != want {
					s.fail(cmp.Or(s.now.Load().kind, kindIsolation), "got %q, %v; want %q", got, err, want)
					return false
				}
				return true
			}
			return false
		})
	}
	sends := func(sent *atomic.Int64, words ...string) {
		live(s.logIn(), func(c *respClient, n int) bool {
			time.Sleep(40 * time.Millisecond) // slower than the receiver
			defer sent.Store(int64(n))
			return s.want(c, "", append(words, strconv.Itoa(n))...)
		})
	}
	var messages, jobs atomic.Int64
	subscriber := s.logIn()
	s.want(subscriber, "subscribe chat 1", "SUBSCRIBE", "chat")
	receives(subscriber, &messages, "message chat ")
	sends(&messages, "PUBLISH", "chat")
	receives(s.logIn(), &jobs, "jobs:"+run+" ", "BLPOP", "jobs:"+run, "0")
	sends(&jobs, "RPUSH", "jobs:"+run)
}

func (s *street) stopCitizens() { s.citizens.stop() }
