package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// After any changes of users, the removed passwords are exactly those that some user once had and now lacks.
func TestRemovedPasswords(t *testing.T) {
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for range need.Count(20, 500) {
		m, held := newVersioned(VersionPasswords), map[string]bool{}
		for range 30 {
			name, hash := pick("ann", "bob"), PasswordHash(pick("a", "b", "c"))
			line := pick("ACL|SETUSER|"+name+"|"+pick("#"+hash, "!"+hash, "nopass", "resetpass", "off"), "ACL|DELUSER|"+name,
				"ACL|LOAD|user "+name+" #"+hash, "ACL|REPLACE||user "+name+" #"+hash)
			m.do(line)
			present := m.Users().passwordsUnlike(new(Users))
			for _, id := range present {
				held[id] = true
			}
			for id := range held {
				if m.RemovedPasswords().Has(id) == slices.Contains(present, id) {
					t.Fatalf("after %s: the users have %v, and %v are removed", line, present, m.RemovedPasswords())
				}
			}
		}
	}
}

func TestRemovedPasswordsAreBounded(t *testing.T) {
	m := newVersioned(VersionPasswords)
	for i := range maxRemovedPasswords + 2 {
		m.do("ACL|SETUSER|ann|resetpass|#" + PasswordHash(fmt.Sprint(i)))
	}
	removed := m.RemovedPasswords()
	if len(strings.Fields(string(removed))) != maxRemovedPasswords || removed.Has(PasswordID("ann", PasswordHash("0"))) {
		t.Errorf("got %d bytes, want the latest %d passwords", len(removed), maxRemovedPasswords)
	}
}

func TestReplaceUser(t *testing.T) {
	m := newVersioned(VersionPasswords)
	stored := NewUser("ann").String()
	for _, step := range [][2]string{{stored, "$-1"}, {"", "+OK"}, {"", "$-1"}, {stored, "+OK"}} {
		if got := m.do("ACL|REPLACE|" + step[0] + "|" + stored); !strings.HasPrefix(got, step[1]) {
			t.Errorf("in place of %q: got %q, want %s", step[0], got, step[1])
		}
	}
}
