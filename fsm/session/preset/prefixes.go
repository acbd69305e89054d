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
	head   string // see headOf
	length int    // of the key
}

// headOf returns a key up to the colon before its id: the last part that is long enough for one, or else the last part.
func headOf(key string) string {
	parts := strings.SplitAfter(key, ":")
	for i, part := range slices.Backward(parts) {
		if len(part) >= leastID {
			return strings.Join(parts[:i], "")
		}
	}
	return strings.Join(parts[:len(parts)-1], "")
}

// sorter gives each sample one prefix.
type sorter struct {
	hints  Hints
	places map[string]*place
}

// sortByPrefix lets the sessions that a reader recognizes show their prefixes, and then adds the other samples.
func sortByPrefix(samples []Sample, readers []*reader, hints Hints) map[string]*place {
	o := sorter{hints, map[string]*place{}}
	var known []string
	for _, r := range readers {
		var sessions, others []Sample
		for _, s := range samples {
			if r.recognizes(s) {
				sessions = append(sessions, s)
			} else {
				others = append(others, s)
			}
		}
		o.addSessions(r, sessions)
		samples = others
		known = append(known, r.Prefix, r.OtherPrefix)
	}
	for prefix, p := range o.places {
		p.sessions = len(p.samples)
		known = append(known, prefix)
	}
	for _, s := range samples {
		begins := func(prefix string) bool { return strings.HasPrefix(s.Key, prefix) }
		o.add(longest(append(hints.of(s.Key), longest(known, begins)), begins), s)
	}
	return o.places
}

func (o sorter) add(prefix string, s Sample) *place {
	if o.places[prefix] == nil {
		o.places[prefix] = new(place)
	}
	p := o.places[prefix]
	p.samples = append(p.samples, s)
	p.hinted = p.hinted || prefix != "" && slices.Contains(o.hints.of(s.Key), prefix)
	return p
}

// addSessions prefers the known prefixes. But sess:admin: is another application than sess:, unless there are too many of its kind.
func (o sorter) addSessions(r *reader, sessions []Sample) {
	heads := map[string]bool{}
	for _, s := range sessions {
		heads[headOf(s.Key)] = true
	}
	families := map[family][]Sample{}
	for _, s := range sessions {
		f := family{r, headOf(s.Key), len(s.Key)}
		prefix := longest(append(o.hints.of(s.Key), r.Prefix, r.OtherPrefix), func(prefix string) bool {
			whole := len(prefix) >= len(f.head) || len(heads) > maxApplications || prefix == o.hints.Prefix
			return whole && r.covers(prefix, s.Key)
		})
		if prefix != "" {
			o.add(prefix, s)
		} else {
			families[f] = append(families[f], s)
		}
	}
	for f, members := range families {
		length, clear := f.prefixLength(members)
		for _, s := range members {
			p := o.add(s.Key[:length], s)
			p.unclear = p.unclear || !clear
		}
	}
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
// if the ids do not have a usual length, the prefix is the head.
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
		if length < len(f.head) || strings.Contains(members[0].Key[length:], ":") {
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
