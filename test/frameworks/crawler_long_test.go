//go:build long

package frameworks

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// Under ANONYMOUS unread, the sessions from before the policy stay. The status then offers ANONYMOUS evict, which lets users log
// in again, and later says how to narrow it.
func TestAdviceForSessionsFromBeforeThePolicy(t *testing.T) {
	t.Parallel()
	s := startSmallStore(t)
	s.fill("sess:", guestSession)
	s.follow(s.status(critical, `anonymous sessions under "sess:"`), `Or run (POLICY SET \S+ ANONYMOUS unread)`)
	if !s.refuses("sess:", guestSession, 1) {
		t.Fatal("ANONYMOUS unread has made room among sessions that may have been read")
	}

	s.follow(s.status(critical, evictRisk), `If nothing else makes room, run (POLICY SET .*?)\. `)
	s.logIn()
	s.crawl(1000)
	s.logIn()

	s.follow(s.status(critical, maybeLoggedOut), `never read: run (POLICY SET .*?)\.`)
	s.hasPolicy("anonymous unread")
	s.crawl(1000)
	s.logIn()
	s.lacks(s.status(critical, maybeLoggedOut, "That policy has since been changed"), "POLICY SET")
}

// Following what the status advises for a cache that fills the memory lets users log in again, and logs nobody out.
func TestAdviceForFullCache(t *testing.T) {
	t.Parallel()
	s := startSmallStore(t)
	s.paste("POLICY SET sess: ANONYMOUS unread")
	s.fill("cache:", strings.Repeat("x", 1000))
	s.follow(s.status(critical, `keys under "cache:"`, "EVICT never"), `run (POLICY SET .*), and then (CONFIG SET [^.]*)\.`)
	for i := range 10 {
		suite.Do(t, s.conn, "SET", fmt.Sprint("cache:large", i), strings.Repeat("x", 50_000))
	}
	s.logIn()
}

// Neither deleting nor evicting keys frees the fences of users' logouts, so the status advises only what does.
func TestAdviceForFences(t *testing.T) {
	t.Parallel()
	for _, mode := range need.Cases(1, ",delete", ",all", "") {
		s := startSmallStore(t)
		s.paste("CONFIG SET maxmemory 100000")
		s.paste("POLICY SET sess: ANONYMOUS unread FENCE 10m" + mode)
		s.logOutUntilFull()
		advice := s.status(critical, "fences of ended sessions", "Add memory")
		s.lacks(advice, "delete keys", "maxmemory-policy", "EVICT", "ANONYMOUS")
		s.follow(advice, `shorten new fences with (POLICY SET .*?)\.`)
		s.hasPolicy("fence 1m" + mode)

		s.paste("CONFIG SET maxmemory 1000000")
		s.logIn()
		s.lacks(s.status(working), "fences of ended sessions")
	}
}
