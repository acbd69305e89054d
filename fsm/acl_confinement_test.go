package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// confineBlog creates the confined user blog. Its rule cannot be part of a line for do, which splits words at |.
func (m *versioned) confineBlog() {
	request := requestOf("ACL|SETUSER|blog|on|~blog:*|+@all|-scan")
	request.Calls[0].Args = append(request.Calls[0].Args, []byte("("+ConfiningRule+")"))
	m.in(0, request)
}

// scanAs returns the cursors and the keys of a whole SCAN, and calls between after each step.
func (m *versioned) scanAs(user string, count int, between func()) (cursors, keys []string) {
	for cursor := "0"; cursor != "0" || cursors == nil; between() {
		words := strings.Fields(m.doAs(user, fmt.Sprintf("SCAN|%s|COUNT|%d", cursor, count)))
		cursor = words[2]
		cursors = append(cursors, cursor)
		for i := 5; i < len(words); i += 2 {
			keys = append(keys, words[i])
		}
	}
	slices.Sort(keys)
	return cursors, keys
}

// A confined user's SCAN returns each of its keys once while others come and go, and its cursors tell nothing of their names.
func TestConfinedScan(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	for range need.Count(10, 300) {
		own, others, count := dice.IntN(30), dice.IntN(200), 1+dice.IntN(40)
		var want []string
		for i := range own {
			want = append(want, fmt.Sprint("blog:", i+1))
		}
		slices.Sort(want)
		fill := func(prefix string) *versioned {
			m := newVersioned(VersionConfinement)
			m.confineBlog()
			m.logIn(0, "blog:", own, "v")
			m.logIn(0, prefix, others, "v")
			return m
		}
		first, _ := fill("wiki:").scanAs("blog", count, func() {})
		second, _ := fill("shop:").scanAs("blog", count, func() {})
		if !slices.Equal(first, second) {
			t.Fatalf("the cursors depend on others' names: %v and %v", first, second)
		}
		m := fill("wiki:")
		_, got := m.scanAs("blog", count, func() { m.do(fmt.Sprintf("DEL|wiki:%d;SET|wiki:%d|v", dice.IntN(200), dice.IntN(400))) })
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestWhoseKeysAreListed(t *testing.T) {
	m := newVersioned(VersionConfinement)
	m.confineBlog()
	m.do("ACL|SETUSER|plain|on|~blog:*|+@all;SET|blog:1|v;SET|wiki:1|v")
	for _, c := range []struct {
		user, line string
		want       int
	}{
		{"blog", "KEYS|*", 1}, {"blog", "SCAN|0|AS|plain", 1}, {"blog", "EVAL|return redis.call('SCAN', 0, 'AS', 'plain')|0", 1},
		{"plain", "KEYS|*", 2}, {"plain", "SCAN|0", 2}, {"deleted", "SCAN|0", 0}, {"", "SCAN|0|AS|blog", 1},
	} {
		if got := m.doAs(c.user, c.line); strings.Count(got, ":1") != c.want || got[0] != '*' {
			t.Errorf("%s as %q: got %q, want %d keys", c.line, c.user, got, c.want)
		}
	}
}

func TestJobsAreToldOnlyToTheirOwner(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.confineBlog()
	m.do("ACL|SETUSER|wiki|on|~wiki:*|+@all;POLICY|SET|wiki:|USER|@text")
	m.logIn(0, "wiki:", manySessions, "ada")
	m.doAs("wiki", "SESSION|REVOKE|JOB|0|USER|ada")
	for _, want := range []string{"+JOB 1", fmt.Sprint(":", manySessions)} {
		m = m.restored(t)
		if got := m.doAs("wiki", "SESSION|REVOKE|JOB|1"); got != want {
			t.Errorf("the owner gets %q, want %q", got, want)
		}
		if got := m.doAs("blog", "SESSION|REVOKE|JOB|1"); !strings.Contains(got, "no longer known") {
			t.Errorf("another user gets %q", got)
		}
		m.reapAll()
	}
}
