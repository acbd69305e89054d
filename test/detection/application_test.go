package detection

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A generatedApp is all that a generated application stores, before and after --apply.
type generatedApp struct {
	stack
	dice
	plain    bool     // it follows the conventions, so --apply has no reason to decline and nothing has a reason to warn
	traits   []string // how it departs from them
	usualIDs idForm   // the framework's own, whatever ids the application makes
	db       string
	namesDB  bool     // the URL that --apply gets names the database
	beside   string   // the entries that accompany a login
	visits   []string // the entries of anonymous sessions
	cart     string   // the entries with which other records name a user
	userIDs  idForm   // the zero value stands for serial numbers
	tenants  int
	sealed   bool // its sessions are encrypted
	clears   bool // a logout leaves a notice, and a login empties the session and keeps its id

	people      []*person
	early, late phase
}

type phase struct {
	sessions   []storedSession
	neighbours []neighbour
}

type storedSession struct {
	db, prefix, key, entries string
	owner                    *person // nil if nobody is logged in
	form                     form
}

// A form is a kind of login, with which the operator can log in again.
type form struct {
	prefix, login, entries string
	ids                    idForm
}

// name returns what the operator knows a login by: the id, unless the application stores only another identifier.
func (s storedSession) name() string {
	names := []string{s.owner.id, s.owner.id, s.owner.login, s.owner.email, s.owner.subject()}
	return names[slices.IndexFunc([]string{"$id", "$text", "$login", "$email", "$jwt"}, func(variable string) bool {
		return strings.Contains(s.form.login, variable)
	})]
}

// A person is identified by the id, the login, the address or the subject. Others have the same name or tenant.
type person struct{ id, login, email, name, tenant string }

// subject is what an identity provider calls the person.
func (p *person) subject() string { return "idp|" + p.login }

func (p *person) identifiers() []string { return []string{p.id, p.login, p.email, p.subject(), p.name} }

// fill replaces the variables in entries. $text is the id as a string, even if it is a number.
func (p *person) fill(entries, token string) string {
	id, quote := p.id, strconv.Quote
	if _, err := strconv.Atoi(id); err != nil {
		id = quote(id)
	}
	jwt := "eyJhbGciOiJSUzI1NiJ9." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":`+quote(p.subject())+"}")) + "." + token
	return strings.NewReplacer("$jwt", quote(jwt), "$id", id, "$text", quote(p.id), "$login", quote(p.login), "$email", quote(p.email),
		"$name", quote(p.name), "$tenant", p.tenant, "$token", quote(token)).Replace(entries)
}

type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d dice) newID(form idForm) string {
	return strings.Map(func(c rune) rune {
		if c == 'x' {
			return pick(d, []rune(form.alphabet)...)
		}
		return c
	}, form.pattern)
}

// generate returns an application that depends only on its arguments. The frameworks take turns, and every third round is plain.
func generate(seed uint64, number int) *generatedApp {
	a := &generatedApp{stack: stacks[number%len(stacks)], dice: dice{rand.New(rand.NewPCG(seed, uint64(number)))}, plain: number/len(stacks)%3 == 0}
	a.chooseKeys()
	a.chooseEntries()
	a.clears = !a.closed && a.oneIn(2)
	a.sealed = a.name != "spring" && a.has("encrypted values", 8)
	a.logIn(&a.early, pick(a.dice, 1, 1+a.IntN(20)))
	a.addNeighbours(&a.early, pick(a.dice, 0, 1+a.IntN(8)))
	a.logIn(&a.late, 6+a.IntN(20))
	a.addNeighbours(&a.late, 12)
	a.change()
	a.dropLookalikes()
	return a
}

// has gives a trait to one in n of the applications that are not plain.
func (a *generatedApp) has(trait string, n int) bool {
	if a.plain || !a.oneIn(n) {
		return false
	}
	a.traits = append(a.traits, trait)
	return true
}

func (a *generatedApp) chooseKeys() {
	a.usualIDs = a.ids
	a.prefix = pick(a.dice, a.prefix, pick(a.dice, plainPrefixes...))
	if a.has("an odd prefix", 3) {
		a.prefix = pick(a.dice, oddPrefixes...)
	}
	if a.has("its own session ids", 4) {
		a.ids = pick(a.dice, otherIDs...)
	}
	if a.has("short or irregular ids", 16) {
		a.ids = pick(a.dice, idsOf(hexDigits, 8), idsOf(alphanumeric, 12), idForm{alphanumeric, "xxxxxxxxxxxx~xxxxxxxxxxxx"})
	}
	a.db = pick(a.dice, "0", "0", "1", "5")
	a.namesDB = a.oneIn(2)
}

func (a *generatedApp) chooseEntries() {
	a.userIDs = pick(a.dice, idForm{}, idForm{}, uuids, idsOf(hexDigits, 24))
	a.tenants = 1 + a.IntN(3)
	a.cart = pick(a.dice, plainLogins...)
	if a.variants != nil && a.has("a variant of the framework's login", 4) {
		a.login = pick(a.dice, a.variants...)
	}
	if a.closed {
		return
	}
	a.visits = slices.Clone(browsing)
	switch {
	case a.has("its own login", 2):
		a.login = pick(a.dice, append(slices.Clone(ownLogins), foreignLogin)...)
		a.cart = a.login
	case a.login == "" || a.oneIn(3):
		a.login = a.cart
	}
	beside := pick(a.dice, besideLogins...)
	outranksLogin := a.login == foreignLogin && strings.Contains(beside, "username")
	if !overlaps(a.login, beside) && !outranksLogin && a.has("entries beside the login", 2) {
		a.beside = beside
	}
	if input := pick(a.dice, typedInput...); !overlaps(a.login, input) && a.has("typed input", 4) {
		a.visits = append(a.visits, input, input)
	}
	if slices.Contains(plainLogins, a.login) && a.has("guests", 2) {
		a.visits = []string{strings.ReplaceAll(a.login, "$id", pick(a.dice, guestIDs...))}
	}
}

// change lets the application evolve after --apply, while its earlier sessions stay.
func (a *generatedApp) change() {
	switch {
	case a.sealed:
	case a.has("session ids that change", 10):
		a.ids = pick(a.dice, otherIDs...)
	case a.has("a prefix that changes", 15):
		a.prefix = pick(a.dice, a.prefix+"v2:", "v2:"+a.prefix)
	case a.has("a database that changes", 15):
		a.db = "7"
	case !a.closed && a.has("a login that moves", 8):
		a.moveLogin()
	case !a.closed && a.login != foreignLogin && a.has("a second kind of user", 4):
		a.addAdmin(pick(a.dice, &a.early, &a.late, &a.late))
		return
	}
	a.logIn(&a.late, 1+a.IntN(8))
}

// moveLogin chooses another login. No entry gets a new meaning while sessions with the old one exist.
func (a *generatedApp) moveLogin() {
	used := joinEntries(a.login, a.beside) + strings.Join(a.visits, ",")
	a.login = pick(a.dice, slices.DeleteFunc(slices.Concat(plainLogins, ownLogins), func(login string) bool { return overlaps(used, login) })...)
}

func (a *generatedApp) addAdmin(to *phase) {
	admin := a.newPerson()
	if a.userIDs == (idForm{}) && a.has("ids from two tables", 3) {
		admin.id = a.people[0].id
	}
	login := cmp.Or(a.admin, pick(a.dice, adminLogins...))
	to.sessions = append(to.sessions, a.newSession(admin, admin, form{a.prefix, login, login, a.ids}))
}

// logIn adds logins, some of them on a further device, and anonymous visits between them.
func (a *generatedApp) logIn(to *phase, count int) {
	entries := a.login
	if !overlaps(a.login, a.beside) {
		entries = joinEntries(a.login, a.beside)
	}
	for i := range count {
		var p *person
		if i > 0 && a.oneIn(3) {
			p = pick(a.dice, a.people...)
		} else {
			p = a.newPerson()
		}
		to.sessions = append(to.sessions, a.newSession(p, p, form{a.prefix, a.login, entries, a.ids}))
		if a.visits != nil && a.oneIn(3) {
			to.sessions = append(to.sessions, a.newSession(p, nil, form{a.prefix, "", pick(a.dice, a.visits...), a.ids}))
		}
	}
}

// newPerson numbers people and tenants from 1, as a database does, so the first person's id can equal the tenant's.
func (a *generatedApp) newPerson() *person {
	n := len(a.people)
	name := pick(a.dice, "Ann Lee", "Bob", "Carmen Diaz", "Dev Patel", "Eve")
	login := fmt.Sprint(strings.ToLower(name[:3]), n+1)
	p := &person{cmp.Or(a.newID(a.userIDs), strconv.Itoa(n+1)), login, login + "@example.com", name, strconv.Itoa(1 + n/2%a.tenants)}
	a.people = append(a.people, p)
	return p
}

func (a *generatedApp) newSession(visitor, owner *person, f form) storedSession {
	prefix := visitor.fill(f.prefix, "") + a.infix
	entries := visitor.fill(joinEntries(a.always, f.entries), a.newID(idsOf(alphanumeric, 40)))
	if a.envelope != "" {
		entries = fmt.Sprintf(a.envelope, entries)
	}
	return storedSession{a.db, prefix, prefix + a.newID(f.ids), entries, owner, f}
}

func (a *generatedApp) sessions() []storedSession {
	return slices.Concat(a.early.sessions, a.late.sessions)
}

// save returns the commands with which the framework stores a session.
func (a *generatedApp) save(s storedSession) [][]string {
	write := []string{"SET", s.key, strings.Replace(a.session(s.entries), "$session", s.key[len(s.prefix):], 1)}
	if a.sealed {
		write[2] = fmt.Sprintf("v1.%x", sha256.Sum256([]byte(s.entries)))
	}
	if a.name == "spring" {
		write = []string{"HSET", s.key, "sessionAttr:SPRING_SECURITY_CONTEXT", a.session(s.entries), "maxInactiveInterval", javaHeader + java(1800)}
	}
	return [][]string{{"SELECT", s.db}, write, {"EXPIRE", s.key, month}}
}

func joinEntries(a, b string) string { return strings.Trim(a+","+b, ",") }

var topName = regexp.MustCompile(`(^|[^{])"\w+":`)

// overlaps reports whether entries already have one of the names of others.
func overlaps(entries, others string) bool {
	return slices.ContainsFunc(topName.FindAllString(others, -1), func(name string) bool { return strings.Contains(entries, strings.TrimPrefix(name, ",")) })
}
