package detection

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// behaviour says how a generated application treats its sessions.
type behaviour struct {
	Format   string // json or php
	Envelope string // the map that holds the application's entries beside the user's id, or ""
	Unknown  string // what a save does with unknown entries: keeps, keeps inside (the envelope), moves or loses

	ReusesIDs   bool // it takes an id from a cookie although the store does not know it
	Placeholder bool // it stores an empty value under an id before it uses that, and reads it back
	SavesTwice  bool // a login saves the session twice

	// Each of these is a way for request.change.
	Login, PasswordChange, Impersonation string

	Logout       string // unset, unset and renew, empty, empty string, destroy, or destroy with the cookie
	Impersonator string // the entry that holds the first user's id during an impersonation
}

func oneOf(dice *rand.Rand, words ...string) string { return words[dice.IntN(len(words))] }

func newBehaviour(dice *rand.Rand) behaviour {
	b := behaviour{
		Format: oneOf(dice, "json", "php"), Unknown: oneOf(dice, "keeps", "keeps", "keeps", "keeps inside", "moves", "loses"),
		ReusesIDs: dice.IntN(2) == 0, Placeholder: dice.IntN(4) == 0, SavesTwice: dice.IntN(3) == 0,
		Login:          oneOf(dice, "keep", "renew", "renew late", "empty", "renew and empty"),
		PasswordChange: oneOf(dice, "keep", "renew", "renew", "renew late", "rename", "empty", "renew and empty"),
		Impersonation:  oneOf(dice, "keep", "renew", "renew late", "empty", "renew and empty"),
		Logout:         oneOf(dice, "unset", "unset and renew", "empty", "empty string", "destroy", "destroy with the cookie"),
		Impersonator:   oneOf(dice, "impersonator_id", "originalUser", "back"),
	}
	if b.Unknown == "keeps inside" || dice.IntN(4) == 0 {
		b.Envelope = oneOf(dice, "data", "vars", "zone")
	}
	return b
}

// entries is a decoded session, whose values are strings or entries.
type entries map[string]any

func (b behaviour) encode(e entries) string {
	if b.Format == "json" {
		text, _ := json.Marshal(e)
		return string(text)
	}
	text := fmt.Sprintf("a:%d:{", len(e))
	for _, name := range slices.Sorted(maps.Keys(e)) {
		text += fmt.Sprintf(`s:%d:"%s";`, len(name), name)
		if inner, isMap := e[name].(map[string]any); isMap {
			text += b.encode(inner)
		} else {
			text += fmt.Sprintf(`s:%d:"%s";`, len(e[name].(string)), e[name])
		}
	}
	return text + "}"
}

func (b behaviour) decode(text string) entries {
	e := entries{}
	if b.Format == "json" {
		json.Unmarshal([]byte(text), &e)
	} else if text != "" {
		value, _ := cutPHP(text)
		e = value.(map[string]any)
	}
	return e
}

// cutPHP decodes the serialized string or array at the start of a text.
func cutPHP(text string) (value any, rest string) {
	digits, rest, _ := strings.Cut(text[2:], ":")
	n, _ := strconv.Atoi(digits)
	if text[0] == 's' {
		return rest[1 : 1+n], rest[n+3:]
	}
	array := map[string]any{}
	rest = rest[1:]
	for range n {
		var name any
		name, rest = cutPHP(rest)
		array[name.(string)], rest = cutPHP(rest)
	}
	return array, rest[1:]
}

// site is an application with its store.
type site struct {
	behaviour
	store store
	dice  *rand.Rand // for its session ids
}

const sitePrefix = "app:session:"

func (s *site) newID() string { return fmt.Sprintf("%016x%016x", s.dice.Uint64(), s.dice.Uint64()) }

// A browser has at most one cookie. Copying it steals the session.
type browser struct{ cookie string }

// request has read its session. Its methods queue the commands that it sends later, so that others can come between them.
type request struct {
	*site
	browser      *browser
	id           string
	user         string
	own, unknown entries // the entries inside the envelope or else known ones, and the others
	commands     [][]string
	failed       bool
}

func (s *site) begin(b *browser) *request {
	r := &request{site: s, browser: b, id: b.cookie, own: entries{}}
	stored := s.store.in("0", "GET", sitePrefix+b.cookie)
	if stored.Kind != '$' && (!s.ReusesIDs || b.cookie == "") {
		r.id = s.newID()
	}
	r.unknown = entries{}
	if stored.Kind == '$' {
		r.unknown = s.decode(stored.Text)
	}
	r.user, _ = r.unknown["uid"].(string)
	inside, _ := r.unknown[s.Envelope].(map[string]any)
	for _, name := range []string{"views", "viewing", s.Impersonator} {
		for _, from := range []entries{inside, r.unknown} {
			if value, ok := from[name]; ok {
				r.own[name] = value
			}
		}
		delete(r.unknown, name)
	}
	if s.Unknown == "keeps" || s.Unknown == "keeps inside" {
		maps.Copy(r.own, inside)
	}
	for _, name := range []string{"uid", "version", s.Envelope} {
		delete(r.unknown, name)
	}
	return r
}

func (r *request) send(command ...string) { r.commands = append(r.commands, command) }

func (r *request) save() *request {
	e := entries{"version": "v"}
	switch r.Unknown {
	case "keeps":
		maps.Copy(e, r.unknown)
	case "moves":
		extra, _ := r.unknown["extra"].(map[string]any)
		moved := map[string]any{}
		maps.Copy(moved, extra)
		maps.Copy(moved, r.unknown)
		delete(moved, "extra")
		e["extra"] = moved
	}
	if r.Envelope == "" {
		maps.Copy(e, r.own)
	} else {
		e[r.Envelope] = map[string]any(r.own)
	}
	if r.user != "" {
		e["uid"] = r.user
	}
	r.send("SET", sitePrefix+r.id, r.encode(e), "EX", "86400")
	return r
}

// change saves the session after an edit. The way says what becomes of its id and its entries first.
func (r *request) change(way string, edit func()) *request {
	old := sitePrefix + r.id
	if r.Placeholder {
		r.send("SET", old, "", "NX", "EX", "86400")
		r.send("GET", old)
	}
	if strings.HasSuffix(way, "empty") {
		r.own, r.unknown = entries{}, entries{}
	}
	if strings.HasPrefix(way, "re") {
		r.id = r.newID()
	}
	switch way {
	case "renew", "renew and empty":
		r.send("DEL", old)
	case "rename":
		r.send("RENAME", old, sitePrefix+r.id)
	}
	edit()
	r.save()
	if way == "renew late" {
		r.send("DEL", old)
	}
	return r
}

func (r *request) view() *request {
	r.own["views"] = fmt.Sprint(r.own["views"], "x")
	return r.save()
}

func (r *request) logIn(user string) *request {
	r.change(r.Login, func() {
		r.user = user
		delete(r.own, r.Impersonator)
	})
	if r.SavesTwice {
		r.view()
	}
	return r
}

func (r *request) changePassword() *request { return r.change(r.PasswordChange, func() {}) }

func (r *request) impersonate(user string) *request {
	first := r.user
	return r.change(r.Impersonation, func() { r.user, r.own[r.Impersonator] = user, first })
}

func (r *request) switchBack() *request {
	first, _ := r.own[r.Impersonator].(string)
	return r.change(r.Impersonation, func() {
		r.user = first
		delete(r.own, r.Impersonator)
	})
}

func (r *request) logOut() *request {
	way := map[string]string{"unset": "keep", "unset and renew": "renew", "empty": "empty"}[r.Logout]
	switch {
	case way != "":
		r.change(way, func() { r.user = "" })
	case r.Logout == "empty string":
		r.send("SET", sitePrefix+r.id, "", "EX", "86400")
	default:
		r.send("DEL", sitePrefix+r.id)
	}
	if r.Logout == "destroy with the cookie" {
		r.id = ""
	}
	return r
}

// advance sends the next commands. A request stops at an error, or if its placeholder is missing.
func (r *request) advance(count int) *request {
	for ; count > 0 && len(r.commands) > 0 && !r.failed; count-- {
		reply := r.store.in("0", r.commands[0]...)
		r.failed = reply.Kind == '-' || r.commands[0][0] == "GET" && reply.Kind != '$'
		r.commands = r.commands[1:]
	}
	return r
}

// finish sends the remaining commands, and then the cookie. A person's next request comes seconds later.
func (r *request) finish() {
	if !r.advance(len(r.commands)).failed {
		r.browser.cookie = r.id
	}
	r.store.Clock += 3000
}
