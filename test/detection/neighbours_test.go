package detection

import (
	"reflect"
	"slices"
	"strings"
)

const week, month = "604800", "2592000" // in seconds

// A neighbour is a key that is no session. Its commands are given without the key.
type neighbour struct {
	db, prefix, key string
	write, read     []string
	hasBareID       bool
}

func (a *generatedApp) addNeighbours(to *phase, count int) {
	for range count {
		p := pick(a.dice, a.people...)
		base := p.fill(a.prefix, "")
		n := neighbour{db: pick(a.dice, a.db, a.db, "0", "2"), prefix: pick(a.dice, base+a.infix, base+a.infix, base, "cache:"), read: []string{"GET"}}
		s := pick(a.dice, to.sessions...)
		sessionID, recordID := strings.TrimPrefix(s.key, s.prefix), a.newID(pick(a.dice, otherIDs...))
		var name string
		switch a.IntN(10) {
		case 0:
			name, n.write = pick(a.dice, "visits", "rate:"+p.id), []string{"INCR"}
		case 1:
			name, n.write = sessionID+pick(a.dice, "_LOCK", ":lock"), []string{"SET", a.newID(uuids), "NX", "EX", week}
		case 2:
			name, n.write = pick(a.dice, "lease:mailer", "leader-of-the-nightly-export"), []string{"SET", "worker-1", "EX", week}
		case 3:
			name, n.write, n.read = "profile:"+p.id, []string{"HSET", "userId", p.id}, []string{"HGETALL"}
		case 4:
			name, n.write, n.read = "jobs", []string{"RPUSH", asJSON(p.fill(a.cart, ""))}, []string{"LRANGE", "0", "-1"}
		case 5: // a logout at an identity provider
			name, n.write = "https://id.test|"+p.subject(), []string{"SET", `{"cookie":{"expires":2000,"maxAge":1000}}`, "EX", week}
		default:
			name = pick(a.dice, "cart:"+p.id, "cart_"+p.id, "saved-shopping-cart-of-"+p.id, "cart:"+sessionID, "order:"+recordID)
			if a.has("a record under a bare id", 5) { // nothing may tell it from a session under a new form of id
				name, n.hasBareID = recordID, true
			}
			n.write = []string{"SET", a.record(p.fill(a.cart, "") + `,"items":[3,5]`)}
			if a.oneIn(3) {
				n.write = append(n.write, "EX", week)
			}
		}
		n.key = n.prefix + name
		usual := storedSession{prefix: base + a.infix, key: base + a.infix + a.usualIDs.pattern}
		if !n.resembles(usual) {
			to.neighbours = append(to.neighbours, n)
		}
	}
}

// dropLookalikes removes the neighbours that resemble a session. It needs all sessions, since later ones may have other ids.
func (a *generatedApp) dropLookalikes() {
	isLookalike := func(n neighbour) bool { return slices.ContainsFunc(a.sessions(), n.resembles) }
	a.early.neighbours = slices.DeleteFunc(a.early.neighbours, isLookalike)
	a.late.neighbours = slices.DeleteFunc(a.late.neighbours, isLookalike)
}

// resembles reports whether the name has the form of a session's, in which case no policy could tell the two apart.
func (n neighbour) resembles(s storedSession) bool {
	name, ok := strings.CutPrefix(n.key, s.prefix)
	return ok && len(n.key) == len(s.key) && strings.Trim(name, base64URL+"+/=") == ""
}

func (n neighbour) create() [][]string  { return [][]string{n.write} }
func (n neighbour) inspect() [][]string { return [][]string{n.read, {"TTL"}} }

// use rewrites the key after deleting it, which a fence would drop, and renews it.
func (n neighbour) use() [][]string {
	return [][]string{n.write, n.read, {"DEL"}, n.write, n.read, {"TTL"}, {"EXPIRE", week}, {"EXPIRE", month}, {"TTL"}, {"DEL"}, n.write}
}

// compareNeighbours sends the same commands to the store and to one without policies, and reports the first difference.
func (r *applicationRun) compareNeighbours(neighbours []neighbour, script func(neighbour) [][]string) {
	for _, n := range neighbours {
		for _, c := range script(n) {
			command := slices.Concat(c[:1], []string{n.key}, c[1:])
			got, want := r.store.in(n.db, command...), r.bare.in(n.db, command...)
			if !reflect.DeepEqual(got, want) {
				r.violate(harmed, "%q in database %s returns %v, and without policies %v", command, n.db, got, want)
				return
			}
		}
	}
}
