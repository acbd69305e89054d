package preset

import (
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Hints are the prefixes that an operator has chosen. They take precedence over what the keys suggest.
type Hints struct {
	Prefix string
	Rules  *session.Rules // may be nil
}

// of returns the hints that may concern a key.
func (h Hints) of(key string) []string {
	if h.Rules != nil {
		if rule := h.Rules.Match(key); rule != nil && rule.User != "" {
			return []string{h.Prefix, rule.App}
		}
	}
	return []string{h.Prefix}
}

// place is a prefix with the samples that belong to no longer one.
type place struct {
	samples  []Sample
	sessions int // how many of them some reader recognizes
	hinted   bool
	unclear  bool // it has sessions whose keys do not show where the id begins
}

// family is the recognized sessions whose keys may differ only in their ids, or in the end of their prefixes.
type family struct {
	*reader
	head   string // the key up to its last colon, which no id contains
	length int    // of the key
}

// sortByPrefix gives each sample one prefix. Sessions that a reader recognizes show theirs.
func sortByPrefix(samples []Sample, readers []*reader, hints Hints) map[string]*place {
	places := map[string]*place{}
	add := func(prefix string, s Sample) *place {
		if places[prefix] == nil {
			places[prefix] = new(place)
		}
		p := places[prefix]
		p.samples = append(p.samples, s)
		p.hinted = p.hinted || prefix != "" && slices.Contains(hints.of(s.Key), prefix)
		return p
	}
	families := map[family][]Sample{}
	var others []Sample
	for _, s := range samples {
		i := slices.IndexFunc(readers, func(r *reader) bool { return r.recognizes(s) })
		if i < 0 {
			others = append(others, s)
			continue
		}
		r := readers[i]
		known := append(hints.of(s.Key), r.Prefix, r.OtherPrefix)
		if prefix := longest(known, func(prefix string) bool { return r.covers(prefix, s.Key) }); prefix != "" {
			add(prefix, s)
			continue
		}
		f := family{r, s.Key[:strings.LastIndexByte(s.Key, ':')+1], len(s.Key)}
		families[f] = append(families[f], s)
	}
	for f, members := range families {
		length, clear := f.prefixLength(members)
		for _, s := range members {
			p := add(s.Key[:length], s)
			p.unclear = p.unclear || !clear
		}
	}
	var known []string
	for prefix, p := range places {
		p.sessions = len(p.samples)
		known = append(known, prefix)
	}
	for _, r := range readers {
		known = append(known, r.Prefix, r.OtherPrefix)
	}
	for _, s := range others {
		add(longest(append(hints.of(s.Key), known...), func(prefix string) bool { return strings.HasPrefix(s.Key, prefix) }), s)
	}
	return places
}

// longest returns the longest of the prefixes that fit, or "".
func longest(prefixes []string, fits func(prefix string) bool) (best string) {
	for _, prefix := range prefixes {
		if len(prefix) > len(best) && fits(prefix) {
			best = prefix
		}
	}
	return best
}

var (
	endsWithUUID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

	// chosenEnd matches the end of a prefix that is unlikely to be the beginning of a random id.
	chosenEnd = regexp.MustCompile(`^$|[^\w+/,-]$|^([a-z][a-z0-9_./-]+|[A-Z][A-Z0-9_]+)[_/-]$`)
)

const uuidLength = 36

// maxApplications is how many prefixes of one framework pass for as many applications. More suggest that a part of the prefix varies.
const maxApplications = 8

// prefixLength returns where the ids begin. A wrong answer would print a part of an id, and protect only the sampled sessions, so
// if the ids do not have a usual length, the prefix ends at the last colon.
func (f family) prefixLength(members []Sample) (length int, clear bool) {
	all := func(holds func(key string) bool) bool {
		return !slices.ContainsFunc(members, func(s Sample) bool { return !holds(s.Key) })
	}
	lengths, certain := f.idLengths, f.Shape != "" && len(f.idLengths) == 1
	if all(endsWithUUID.MatchString) {
		lengths, certain = []int{uuidLength}, true
	}
	for _, id := range lengths {
		length = f.length - id
		if length < len(f.head) {
			continue
		}
		shared := map[string]int{}
		for _, s := range members {
			shared[s.Key[:length]]++
		}
		plausible := func(key string) bool {
			return certain && len(members) == 1 || shared[key[:length]] > 1 || chosenEnd.MatchString(key[len(f.head):length])
		}
		if len(shared) <= maxApplications && all(plausible) {
			return length, true
		}
	}
	return len(f.head), f.head != ""
}
