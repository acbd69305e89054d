package detect

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

// Sample is a sampled key with its value, as input for detecting sessions.
type Sample struct {
	Key     string
	Value   []byte            // the value, if the key is a string
	Fields  map[string][]byte // at least the fields named by the function Fields, if the key is a hash; nil for a string
	DB      int
	Expires bool // the key is known to have a TTL
	IsHeir  bool // the session has passed from Answers.Revoked to another user, so the revoke ends it
}

// Fields returns the names of the hash fields that a Sample must include.
func Fields(rules *session.Rules) (names []string) {
	for _, p := range Presets() {
		names = append(names, p.Field, p.EndedField)
	}
	for _, rule := range rules.All() {
		names = append(names, rule.Field, rule.Ended)
	}
	return filter(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool { return name != "" })
}

// filter returns a new slice with the elements for which keeps is true.
func filter[T any](all []T, keeps func(T) bool) (kept []T) {
	for _, element := range all {
		if keeps(element) {
			kept = append(kept, element)
		}
	}
	return kept
}

// best returns the elements with the highest rank, in their order. Ranks are compared like words in a dictionary.
func best[T any](all []T, rank func(T) []int) (winners []T) {
	var highest []int
	for _, element := range all {
		own := rank(element)
		if slices.Compare(own, highest) > 0 {
			highest, winners = own, nil
		}
		if slices.Equal(own, highest) {
			winners = append(winners, element)
		}
	}
	return winners
}

// points returns a rank with 1 for each condition that holds.
func points(conditions ...bool) (rank []int) {
	for _, holds := range conditions {
		rank = append(rank, map[bool]int{true: 1}[holds])
	}
	return rank
}

// NewRule returns a rule that finds users as a policy with these options would. An invalid path leads nowhere.
func NewRule(p Preset, prefix, shape, user string) *session.Rule {
	rule := &session.Rule{Prefix: prefix, App: prefix, Source: session.Source{User: user, Field: p.Field, Ended: p.EndedField}}
	rule.Path, _ = scan.ParsePath(user)
	rule.Shape, _ = scan.ParseShape(shape)
	return rule
}

// probe returns a rule with any valid path, which suffices to tell whether values have the preset's format.
func (p *Preset) probe(prefix, shape string) *session.Rule {
	return NewRule(*p, prefix, shape, p.fullPath(cmp.Or(p.User, "absent")))
}

// covers reports whether a key has a rule's prefix and shape.
func covers(rule *session.Rule, key string) bool {
	id, ok := strings.CutPrefix(key, rule.Prefix)
	return ok && rule.Shape.Match(id)
}

// find returns the user that a rule's path finds in a sample, whatever its key. Guests count as users.
func find(scanner *scan.Scanner, rule *session.Rule, s Sample) scan.Result {
	if (s.Fields != nil) != (rule.Field != "") {
		return scan.Result{Outcome: scan.Unreadable, Reason: scan.Stray}
	}
	value := valueOf(scanner, rule, s)
	if value == nil && rule.Field != "" {
		return scan.Result{Outcome: scan.None}
	}
	return rule.Find(scanner, value)
}

// valueOf returns the bytes that a rule's path applies to. It returns nil for a hash whose session has ended.
func valueOf(scanner *scan.Scanner, rule *session.Rule, s Sample) []byte {
	if rule.Field == "" {
		return s.Value
	}
	if ended, _ := scanner.JavaZero(s.Fields[rule.Ended]); ended {
		return nil
	}
	return s.Fields[rule.Field]
}

// Counts says what a rule finds in the sampled keys that it covers.
type Counts struct {
	Users, None, Unreadable int // how many name a user, name none, and cannot be read
	Unfit                   int // how many unreadable ones have the right format, but no valid id at the path

	Guest  string // the most frequent of GuestIDs among the users; "" if there is none
	Guests int    // how many of the Users have the id Guest
}

// Count applies a rule to the samples. Unlike the rule, it counts guests as users.
func Count(rule *session.Rule, samples []Sample) (c Counts) {
	scanner, users := new(scan.Scanner), map[string]int{}
	for _, s := range samples {
		if !covers(rule, s.Key) {
			continue
		}
		switch found := find(scanner, rule, s); {
		case found.Outcome == scan.User:
			c.Users++
			users[string(found.User)]++
		case found.Outcome == scan.None:
			c.None++
		case found.Reason == scan.Unfit:
			c.Unreadable++
			c.Unfit++
		case found.Reason != scan.Stray:
			c.Unreadable++
		}
	}
	for _, id := range GuestIDs() {
		if users[id] > c.Guests {
			c.Guest, c.Guests = id, users[id]
		}
	}
	return c
}

// GuestIDs returns the user ids that applications commonly store while nobody is logged in. Each of them can also be a
// real user.
func GuestIDs() []string {
	return []string{"0", "-1", "guest", "Guest", "anonymous", "Anonymous", "anonymousUser", "00000000-0000-0000-0000-000000000000"}
}

func isGuest(id string) bool { return slices.Contains(GuestIDs(), id) }

// AreGuests reports whether one of GuestIDs owns so many sessions that it can hardly be a person. The arguments are
// that id's number of sessions, and the number of sessions with any user.
func AreGuests(own, all int) bool { return own > 2 && own > all/2 }
