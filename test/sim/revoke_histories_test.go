package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/need"
)

// revokeHistory has browsers change their sessions' ids, and an operator take backups, while a large revoke runs.
//
// An atomic revoke takes effect at one moment. That is after the revoke was sent, and before anybody has missed one of
// its sessions. So a session that was saved before the former must be gone after the latter, and one that was saved
// after the latter must stay.
type revokeHistory struct {
	*street
	sent, seen atomic.Bool
	changedIDs atomic.Int32 // after the revoke was seen
	backups    atomic.Int32 // while its job ran
}

// browse has a browser of ann load a page and change its session's id, as session_regenerate_id does. It logs in again
// if it finds no session.
func (h *revokeHistory) browse(browsers *crowd, c *respClient, name string) {
	browsers.conns = append(browsers.conns, c)
	var key string
	var isCovered, isSpared bool
	pages := 0
	browsers.repeat(3*time.Millisecond, func() {
		seen := h.seen.Load()
		user, err := c.do("GET", key)
		switch {
		case err != nil:
			return
		case user == "ann" && isCovered && seen:
			h.fail("readable", "%s was read after the revoke had begun", key)
		case user != "ann" && isSpared:
			h.fail("ended", "%s was saved after the revoke had begun, and is gone", key)
		case user != "ann" && isCovered:
			h.seen.Store(true)
		}
		old := key
		pages++
		key, isSpared = fmt.Sprint("s-", name, "-", pages), h.seen.Load()
		_, err = c.do("SET", key, "ann")
		isCovered, isSpared = err == nil && !h.sent.Load(), err == nil && isSpared
		c.do("DEL", old)
		if isSpared {
			h.changedIDs.Add(1)
		}
	})
}

// peek reads one of the sessions that nobody changes.
func (h *revokeHistory) peek(c *respClient, key string) {
	seen := h.seen.Load()
	switch user, err := c.do("GET", key); {
	case err != nil:
	case user != "ann":
		h.seen.Store(true)
	case seen:
		h.fail("readable", "%s was read after the revoke had begun", key)
	}
}

// backUp takes a full backup and an RDB file for Redis. Both must have all the sessions that nobody changes, or none.
func (h *revokeHistory) backUp(host *host) {
	node, seen := host.node(), h.seen.Load()
	if node == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	snapshot, err := node.Snapshot(ctx)
	if err != nil {
		return
	}
	if keys := snapshot.Keys(); keys > survivingKeys && keys < heavySessions {
		h.backups.Add(1)
	}
	var plain, full bytes.Buffer
	snapshot.WriteKeys(&plain)
	snapshot.WriteBackup(&full)
	restored, err := fsm.LoadBackup(&full, true)
	if err != nil {
		h.find("restore a backup: %v", err)
		return
	}
	isHeavy := func(k fsm.DumpedKey) bool { return !strings.HasPrefix(string(k.Key), "s-") && string(k.Key) != "s0" }
	counts := map[string]int{"a restore": restored.Snapshot().Keys()}
	for k := range restored.Snapshot().All() {
		if !isHeavy(k) {
			counts["a restore"]--
		}
	}
	for k := range fsm.ReadDump(&plain) {
		if isHeavy(k) && k.Deadline == 0 {
			counts["an RDB file"]++
		}
	}
	for what, n := range counts {
		if n != 0 && (n != heavySessions || seen) {
			h.fail(what, "%s has %d of the %d revoked sessions", what, n, heavySessions)
		}
	}
}

// survivingKeys is more keys than are left after the revoke.
const survivingKeys = 100

func TestRevokeHistories(t *testing.T) {
	revokes := [][]string{{"SESSION", "REVOKEALL"}, {"SESSION", "REVOKE", "USER", "ann"}}
	troubles := []func(*street){
		func(s *street) { s.admin("POLICY", "SET", "other", "USER", "@json.id") },
		func(s *street) { s.leader().kill(true) },
		func(s *street) { s.admin("POLICY", "SET", "s", "FENCE", "1h") },
	}
	for round := range need.Count(2, 24) {
		dice := rand.New(rand.NewPCG(need.Seed(t), uint64(round)))
		withHeavyUser(t, fsm.LatestVersion, func(s *street, revoker *respClient) {
			h, actors := &revokeHistory{street: s}, &crowd{}
			for _, host := range s.hosts {
				ip := host.setupNow().ip
				for _, at := range []string{ip, s.agent.ip} {
					browser, reader := s.dial(at), s.dial(at)
					browser.do("AUTH", "shop", "first")
					reader.do("AUTH", "shop", "first")
					h.browse(actors, browser, ip+at)
					keys := rand.New(rand.NewPCG(dice.Uint64(), 0))
					actors.conns = append(actors.conns, reader)
					actors.repeat(time.Millisecond, func() { h.peek(reader, fmt.Sprint("s", 1+keys.IntN(heavySessions))) })
				}
			}
			time.Sleep(time.Duration(20+dice.IntN(20)) * time.Millisecond)
			h.sent.Store(true)
			revoker.send(revokes[round%len(revokes)]...)
			var operator sync.WaitGroup
			operator.Go(func() {
				for range 6 {
					h.backUp(s.hosts[round%len(s.hosts)])
					time.Sleep(10 * time.Millisecond)
				}
			})
			time.Sleep(time.Duration(15+dice.IntN(30)) * time.Millisecond)
			troubles[round%len(troubles)](s)
			var count int
			reply, err := revoker.within(time.Minute)
			if fmt.Sscan(reply, &count); count < heavySessions {
				t.Errorf("the revoke answered %q, %v", reply, err)
			}
			operator.Wait()
			time.Sleep(20 * time.Millisecond)
			actors.stop()
			if round == 0 && (h.changedIDs.Load() == 0 || h.backups.Load() == 0) {
				t.Errorf("only %d changes of id and %d backups met the revoke", h.changedIDs.Load(), h.backups.Load())
			}
		})
	}
}
