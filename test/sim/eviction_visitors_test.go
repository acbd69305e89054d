//go:build long

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The kinds of people who visit a shop. Each person has one flow, which fails at its first missing session or refused write.
const (
	recognizedUser = "recognized users"
	unseenLogin    = "logins that the policy cannot see"
	slowForm       = "people who pause in a form"
	atProvider     = "people who are away at a provider"
	guestCheckout  = "guests who check out"
)

var peopleKinds = []string{recognizedUser, unseenLogin, slowForm, atProvider, guestCheckout}

// crawlers says which crawlers visit a shop.
type crawlers struct{ withoutCookies, withCookies bool }

// person is a browser at a shop that keeps sessions as express-session does.
type person struct {
	kind    string
	key     string // of the current session
	entries string // what that session holds

	cameBack  bool // the person has read a session
	failed    bool
	loggedOut bool // a session was gone although the person had come back
}

// visit is one request of a person, a crawler or the cache.
type visit struct {
	at  time.Duration
	who *person
	run func(*shop, *person) (ok bool)
}

// traffic is all that happens at a shop. The same seed gives the same traffic, whatever the store answers.
type traffic struct {
	ttl    string // of sessions, in seconds
	people []*person
	visits []visit
}

const (
	shopSessions = 500 // how many sessions the store has room for
	openingHours = 70 * time.Minute
)

func newTraffic(seed uint64, c crawlers) *traffic {
	dice := rand.New(rand.NewPCG(seed, 1))
	between := func(low, high time.Duration) time.Duration { return low + upTo(dice, high-low) }
	tr := &traffic{ttl: []string{"86400", "2700"}[dice.IntN(2)]}
	for range 500 {
		p, at := &person{kind: peopleKinds[dice.IntN(len(peopleKinds))]}, upTo(dice, openingHours)
		tr.people = append(tr.people, p)
		then := func(pause time.Duration, run func(*shop, *person) bool) {
			at += pause
			tr.visits = append(tr.visits, visit{at, p, run})
		}
		click, pause := between(3*time.Second, 20*time.Second), between(time.Minute, 12*time.Minute)
		then(0, (*shop).openForm)
		switch p.kind {
		case recognizedUser, unseenLogin:
			then(click, (*shop).logIn)
			then(between(time.Minute, 30*time.Minute), (*shop).view)
		case slowForm:
			then(pause, (*shop).logIn)
		case atProvider:
			then(click, (*shop).change)
			then(pause, (*shop).logIn)
		case guestCheckout:
			then(click, (*shop).change)
			then(pause, (*shop).change)
		}
	}
	every := func(interval time.Duration, run func(*shop, *person) bool) {
		for at := time.Duration(0); at < openingHours; at += upTo(dice, 2*interval) {
			tr.visits = append(tr.visits, visit{at, new(person), run})
		}
	}
	every(20*time.Second, (*shop).cache)
	if c.withoutCookies {
		every(between(time.Second, 6*time.Second), (*shop).openForm)
	}
	if c.withCookies {
		every(between(3*time.Second, 20*time.Second), func(s *shop, p *person) bool { return s.openForm(p) && s.view(p) })
	}
	slices.SortStableFunc(tr.visits, func(a, b visit) int { return cmp.Compare(a.at, b.at) })
	return tr
}

// shop is an application with its store.
type shop struct {
	*twin
	ttl string
	ids int
}

// expressSession returns a session whose size does not depend on its entries.
func expressSession(entries string) string {
	return fmt.Sprintf(`{"cookie":{"originalMaxAge":null},%s"data":"%s"}`, entries, strings.Repeat("x", 300-len(entries)))
}

// ask runs a command. An OOM is its reply, and any other error a finding.
func (s *shop) ask(words ...string) any {
	reply, err := s.conn.Do(words...)
	value, _ := parse(string(reply))
	if refusal, failed := value.(error); err != nil || failed && !strings.HasPrefix(refusal.Error(), "OOM") {
		s.find("%.60q: %v %v", words, err, value)
	}
	return value
}

func (s *shop) save(p *person) bool {
	return s.ask("SET", p.key, expressSession(p.entries), "EX", s.ttl) == "OK"
}

func (s *shop) create(p *person, entries string) bool {
	s.ids++
	p.key, p.entries = fmt.Sprintf("sess:%032d", s.ids), entries
	return s.save(p)
}

func (s *shop) load(p *person) bool {
	value, _ := s.ask("GET", p.key).(string)
	found := storedMark.ReplaceAllString(value, "") == expressSession(p.entries)
	p.loggedOut = p.cameBack && !found
	p.cameBack = true
	return found
}

func (s *shop) openForm(p *person) bool { return s.create(p, `"csrf":"token",`) }

func (s *shop) view(p *person) bool {
	return s.load(p) && s.ask("EXPIRE", p.key, s.ttl) != nil
}

func (s *shop) change(p *person) bool {
	if !s.load(p) {
		return false
	}
	p.entries += `"step":1,`
	return s.save(p)
}

// logIn replaces the session by one with a new id, and follows the redirect.
func (s *shop) logIn(p *person) bool {
	if !s.load(p) {
		return false
	}
	s.ask("DEL", p.key)
	entries := fmt.Sprintf(`"passport":{"user":%d},`, s.ids)
	if p.kind == unseenLogin {
		entries = `"keycloak-token":"opaque",`
	}
	return s.create(p, entries) && s.view(p)
}

func (s *shop) cache(*person) bool {
	s.ids++
	return s.ask("SET", fmt.Sprint("cache:", s.ids%50), strings.Repeat("x", 300), "EX", "3600") == "OK"
}

// open sets maxmemory to what shopSessions logins take under the store's policies, and leaves half of them logged in.
func (s *shop) open() {
	idle := make([]person, shopSessions)
	for i := range idle {
		s.create(&idle[i], fmt.Sprintf(`"passport":{"user":"idle%d"},`, i))
	}
	s.ask("CONFIG", "SET", "maxmemory", fmt.Sprint(s.hosts[0].node().Status().Memory.Used))
	for _, p := range idle[:shopSessions/2] {
		s.ask("PEXPIRE", p.key, "1") // a deletion would leave a fence
	}
}

// serve sends the traffic to the store, and records in the people how their flows have ended.
func (s *shop) serve(tr *traffic) {
	began := time.Now()
	for _, v := range tr.visits {
		time.Sleep(time.Until(began.Add(v.at)))
		v.who.failed = v.who.failed || !v.run(s, v.who)
	}
}
