package preset

import (
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Hints holds prefixes that an operator has chosen, directly or through existing rules. They take precedence over the
// prefixes that the keys suggest.
type Hints struct {
	Prefix string
	Rules  *session.Rules // the session rules in force; may be nil
}

// of returns the hinted prefixes that may apply to a key.
func (h Hints) of(key string) []string {
	if h.Rules != nil {
		if rule := h.Rules.Match(key); rule != nil && rule.User != "" {
			return []string{h.Prefix, rule.App}
		}
	}
	return []string{h.Prefix}
}

// place holds the samples that were assigned to one prefix. Each sample belongs to only one place.
type place struct {
	samples  []Sample
	sessions int // number of samples that some preset recognizes as sessions; they come first in samples
	hinted   bool
	unclear  bool // the keys of some sessions do not show where the prefix ends and the id begins
}

// family identifies a set of recognized sessions with the same framework, the same beginning of the key (see headOf)
// and the same key length. Their keys can differ only in their ids, or in the end of their prefixes.
type family struct {
	*reader
	head   string // the keys' common beginning: see headOf
	length int    // the keys' common length
}

// headOf returns a key up to and including the colon before its session id. The id is taken to be the last
// colon-separated part that has at least minIDLength bytes, or else the last part.
func headOf(key string) string {
	parts := strings.SplitAfter(key, ":")
	for i, part := range slices.Backward(parts) {
		if len(part) >= minIDLength {
			return strings.Join(parts[:i], "")
		}
	}
	return strings.Join(parts[:len(parts)-1], "")
}

// sorter assigns each sample to one prefix, for sortByPrefix.
type sorter struct {
	hints  Hints
	places map[string]*place
}

// sortByPrefix groups the samples by prefix. It first infers prefixes from the sessions that the readers recognize, and
// then assigns each other sample to the longest known prefix that matches it.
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

// addSessions assigns the sessions that r has recognized to prefixes, and prefers hinted and default prefixes. A longer
// prefix such as "sess:admin:" counts as a separate application from "sess:", unless there are more than
// maxApplications such prefixes.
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
			if !clear && o.hints.Prefix != "" && strings.HasPrefix(s.Key, o.hints.Prefix) { // the operator has answered the doubt
				o.add(o.hints.Prefix, s)
				continue
			}
			p := o.add(s.Key[:length], s)
			p.unclear = p.unclear || !clear
		}
	}
}

// longest returns the longest prefix for which fits is true, or "" if there is none.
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

	// chosenEnd matches a prefix ending that a programmer has probably chosen, and that is unlikely to be the beginning
	// of a random id.
	chosenEnd = regexp.MustCompile(`^$|[^\w+/,-]$|^([a-z][a-z0-9_./-]+|[A-Z][A-Z0-9_]+)[_/-]$`)
)

const uuidLength = 36

// maxApplications is the number of prefixes of one framework up to which each is taken for a separate application. More
// prefixes suggest that a part of the prefix varies.
const maxApplications = 8

// prefixLength returns the offset at which the session ids begin in the keys of a family's samples, and whether that
// offset is certain. With too long a prefix, part of an id would be printed, and the policy would protect only the
// sampled sessions. Unless the ids have a length that the framework uses, the prefix is therefore just family.head.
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
