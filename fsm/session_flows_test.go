package fsm_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session/scan"
	"holdfast/test/kit/need"
)

// appBehavior are those of an application and its framework.
type appBehavior struct {
	marks    string
	reuses   bool // it keeps the id of a session that has gone
	clears   bool // a login empties the session first
	destroys bool // a logout deletes the key
}

// visitor is one browser with its application. Each request reads the session, changes it and saves it.
type visitor struct {
	appBehavior
	m  *sessionMachine
	id int
}

type loaded struct {
	key    string
	values map[string]any
}

func (v *visitor) load() loaded {
	stored, _ := v.m.Do([]string{"GET", fmt.Sprint("s:", v.id)})
	values := map[string]any{}
	if json.Unmarshal([]byte(stored.Text), &values) != nil && !v.reuses {
		v.id++
	}
	return loaded{fmt.Sprint("s:", v.id), values}
}

func (v *visitor) save(s loaded) {
	value, _ := json.Marshal(s.values)
	v.m.Do([]string{"SET", s.key, string(value)})
}

// request changes the session, and returns what the next page shows.
func (v *visitor) request(action, word string) string {
	s := v.load()
	switch {
	case action == "logout" && v.destroys:
		v.m.do("DEL " + s.key)
		return v.page()
	case action == "logout":
		delete(s.values, "user")
		s.values["message"] = word
	case action == "login" && v.clears:
		s.values = map[string]any{"user": word}
	case action == "login":
		s.values["user"] = word
	default:
		s.values[action] = word
	}
	v.save(s)
	return v.page()
}

func (v *visitor) page() string {
	shown := maps.Clone(v.load().values)
	delete(shown, scan.MarkName)
	return fmt.Sprint(shown)
}

func (v *visitor) user() string {
	user, _ := v.load().values["user"].(string)
	return user
}

// eachAppBehavior runs a test for every combination. exact means that the fencing tokens can tell all its logins from late writes.
func eachAppBehavior(t *testing.T, test func(t *testing.T, v *visitor, exact bool, dice *rand.Rand)) {
	for bits := range 16 {
		h := appBehavior{[]string{"logout", "login"}[bits&1], bits&2 != 0, bits&4 != 0, bits&8 != 0}
		if h.marks == "logout" && h.reuses {
			continue // no preset is like that
		}
		t.Run(fmt.Sprintf("%+v", h), func(t *testing.T) {
			m := newSessionMachine(t, "POLICY SET s: USER @json.user FENCE 10m MARK "+h.marks)
			test(t, &visitor{appBehavior: h, m: m}, h.marks == "login" || !h.clears || h.destroys, rand.New(rand.NewPCG(cmp.Or(*agreementSeed, 1), uint64(bits))))
			if got := m.do("SESSION CHECK"); got[0] != ':' {
				t.Error(got)
			}
		})
	}
}

func randomRequest(dice *rand.Rand) (action, word string) {
	return []string{"login", "login", "logout", "cart"}[dice.IntN(4)], []string{"ann", "bob", "eve"}[dice.IntN(3)]
}

// The clock stands still, so nothing can depend on a pause between requests.
func TestFlowsWithoutRace(t *testing.T) {
	eachAppBehavior(t, func(t *testing.T, v *visitor, exact bool, dice *rand.Rand) {
		plain := &visitor{appBehavior: v.appBehavior, m: newSessionMachine(t)}
		for step := 0; exact && step < 300; step++ {
			action, word := randomRequest(dice)
			if got, want := v.request(action, word), plain.request(action, word); got != want {
				t.Fatalf("step %d, %s %s: got %s, want %s", step, action, word, got, want)
			}
		}
		if dropped := v.m.Counts().Sessions.Dropped; dropped != 0 {
			t.Errorf("%d writes were dropped", dropped)
		}
	})
}

// A request that has read a session before its end never changes who is logged in, whatever it saves. A login succeeds at
// once, or where the fencing tokens cannot tell, at the second attempt.
func TestFlowsWithRaces(t *testing.T) {
	var deep any
	for range scan.MaxDepth {
		deep = []any{deep}
	}
	eachAppBehavior(t, func(t *testing.T, v *visitor, exact bool, dice *rand.Rand) {
		var running, late []loaded
		for step := range need.Count(600, 1500) {
			before := v.user()
			switch action, word := randomRequest(dice); {
			case step%500 == 499:
				if err := v.m.Restore(bytes.NewReader(written(t, v.m.Snapshot()))); err != nil {
					t.Fatal(err)
				}
			case dice.IntN(4) == 0 && before != "":
				running = append(running, v.load())
			case dice.IntN(3) == 0 && len(late) > 0:
				s := late[len(late)-1]
				late = late[:len(late)-1]
				readable, page := dice.IntN(2) == 0, v.page()
				s.values["cart"] = map[bool]any{true: word, false: deep}[readable]
				v.save(s)
				if v.marks == "login" && readable && v.page() != page {
					t.Fatalf("step %d: a late write has changed %s to %s", step, page, v.page())
				}
				now, _ := v.m.Do([]string{"GET", s.key})
				changed := v.user() != before && (exact || v.user() != "")
				if changed || s.key != v.load().key && strings.Contains(now.Text, `"user"`) {
					t.Fatalf("step %d: %v has come back: %.200s", step, s.values["user"], now.Text)
				}
			case action == "logout":
				if dice.IntN(3) == 0 && before != "" {
					v.m.want("SESSION REVOKE USER "+before, ":1")
				} else {
					v.request(action, word)
				}
				running, late = nil, append(late, running...)
			case action == "login":
				if v.request(action, word); v.user() != word && !exact {
					v.request(action, word)
				}
				if v.user() != word {
					t.Fatalf("step %d: %s is locked out", step, word)
				}
				// A request of a user who is back may as well have begun since.
				key := v.load().key
				late = slices.DeleteFunc(late, func(s loaded) bool { return s.key == key && s.values["user"] == word })
			default:
				v.request(action, word)
			}
		}
		if dropped := v.m.Counts().Sessions.Dropped; dropped < 20 {
			t.Errorf("only %d writes were dropped", dropped)
		}
	})
}
