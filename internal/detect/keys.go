package detect

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
	"holdfast/internal/keytext"
)

// family identifies keys with the same framework, the same head (see headOf) and the same length. They can differ only
// in their ids, or in the end of their prefixes.
type family struct {
	*framework
	head   string
	length int
}

// headOf returns a key up to and including the colon before its session id. The id is taken to be the last
// colon-separated part that has at least minIDLength bytes, or else the last part.
func headOf(key string) string {
	for end := len(key); end > 0; {
		start := strings.LastIndexByte(key[:end-1], ':') + 1
		if end-start >= minIDLength {
			return key[:start]
		}
		end = start
	}
	return key[:strings.LastIndexByte(key, ':')+1]
}

// sortByPrefix groups the samples by the prefixes that may have sessions. It infers those from the keys that have a signature
// or hold a named id, and assigns each other key to the longest known prefix that it has.
func (s *surveyor) sortByPrefix(samples []Sample) []*application {
	known, places := slices.Clone(s.hints), map[string]*application{}
	for _, f := range frameworks {
		known = append(known, f.Prefix, f.OtherPrefix)
	}
	place := func(prefix string) *application {
		places[prefix] = cmp.Or(places[prefix], &application{prefix: prefix, isHinted: slices.Contains(s.hints, prefix)})
		return places[prefix]
	}
	families, counts, others := map[family][]Sample{}, map[*framework]int{}, []Sample(nil)
	order, none := []family(nil), unknown("", "")
	for _, sample := range samples {
		kin := family{none, headOf(sample.Key), len(sample.Key)}
		if i := slices.IndexFunc(frameworks, func(f *framework) bool { return s.recognizes(f, sample) }); i >= 0 {
			kin.framework = frameworks[i]
		} else {
			others = append(others, sample)
		}
		if families[kin] == nil {
			counts[kin.framework]++
			order = append(order, kin)
		}
		families[kin] = append(families[kin], sample)
	}
	slices.SortStableFunc(order, func(a, b family) int { return cmp.Compare(b.Name, a.Name) }) // those with a signature first
	for _, kin := range filter(order, func(kin family) bool { return kin.Name != "" || len(s.Holdings(families[kin], s.Users)) > 0 }) {
		length, isClear := kin.prefixLength(families[kin])
		if start, found := idWithin(families[kin], length); found {
			length, isClear = start, false
		}
		for _, sample := range families[kin] {
			prefix := longest(known, func(prefix string) bool {
				return s.isPrefixOf(kin, sample.Key, prefix, counts[kin.framework], isClear && length > len(prefix))
			})
			a := place(cmp.Or(prefix, sample.Key[:length]))
			if prefix == "" && !a.isHinted && (kin.Name != "" || len(a.sessions) == 0) {
				a.isUnclear, a.isFound = a.isUnclear || !isClear, kin.Name == ""
			}
			if kin.Name != "" {
				a.sessions = append(a.sessions, sample)
			}
		}
	}
	known = slices.AppendSeq(known, maps.Keys(places))
	for _, sample := range others {
		prefix := longest(known, func(prefix string) bool { return strings.HasPrefix(sample.Key, prefix) })
		if prefix != "" || places[""] != nil || slices.Contains(s.hints, "") {
			place(prefix).others = append(place(prefix).others, sample)
		}
	}
	return slices.SortedFunc(maps.Values(places), func(a, b *application) int { return cmp.Compare(a.prefix, b.prefix) })
}

// isPrefixOf reports whether a known prefix is that of a key. A longer one such as sess:admin: belongs to another application
// than sess:, unless the key's framework has too many families for that. seemsShort says that the keys show a longer one.
func (s *surveyor) isPrefixOf(kin family, key, prefix string, families int, seemsShort bool) bool {
	id, ok := strings.CutPrefix(key, prefix)
	isWhole := len(prefix) >= len(kin.head) || kin.Name != "" && families > maxApplications || s.Prefix != nil && prefix == *s.Prefix
	fits := kin.Name == "" || s.probes[kin.framework].Shape.Match(id)
	return ok && isWhole && (fits || !seemsShort) && (kin.Name == "" || kin.isDefault(prefix) || slices.Contains(s.hints, prefix))
}

// longest returns the longest prefix for which fits is true, or "" if there is none.
func longest(prefixes []string, fits func(prefix string) bool) string {
	return slices.MaxFunc(append(filter(prefixes, fits), ""), func(a, b string) int { return len(a) - len(b) })
}

var (
	endsWithUUID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

	// chosenEnd matches a prefix ending that a programmer has probably chosen, and that is unlikely to be the beginning
	// of a random id.
	chosenEnd = regexp.MustCompile(`^$|[^\w+/,-]$|^([a-z][a-z0-9_./-]+|[A-Z][A-Z0-9_]+)[_/-]$`)
	words     = regexp.MustCompile(`^(([A-Za-z][a-z]{2,}|[A-Z]{3,})[_./-])+`)

	sessionWord = regexp.MustCompile(`((^|[^A-Za-z])(?i:(php)?sess)|[a-z]Sess)(?i:ions?)?(?i:id)?($|[^a-z])`)
)

// SpeaksOfSessions reports whether a prefix has "sess", "session" or a variant as a whole word, unlike assessment:.
func SpeaksOfSessions(prefix string) bool { return sessionWord.MatchString(prefix) }

// prefixLength returns the offset at which the ids begin in the keys of a family, and whether the keys show that. Too long
// a prefix would print part of an id, and protect only the sampled sessions. Too short a one would cover other keys.
func (f family) prefixLength(members []Sample) (length int, isClear bool) {
	all := func(holds func(key string) bool) bool {
		return !slices.ContainsFunc(members, func(s Sample) bool { return !holds(s.Key) })
	}
	common := members[0].Key
	for _, s := range members {
		for !strings.HasPrefix(s.Key, common) {
			common = common[:len(common)-1]
		}
	}
	// Ids that begin with the same letters show that the prefix goes on. Up to one repeat may be chance, and more after a chosen end.
	repeats := func(length int) int {
		rest := common[min(length, len(common)):]
		return (len(rest) - len(strings.TrimLeft(rest, letters+"_"))) * (len(members) - 1)
	}
	lengths, isFixed := f.idLengths, f.Shape != "" && len(f.idLengths) == 1
	hasUUIDs := all(endsWithUUID.MatchString)
	if hasUUIDs {
		lengths, isFixed = []int{36}, true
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
		isChosen := func(key string) bool { return chosenEnd.MatchString(key[len(f.head):length]) }
		isPlausible := func(key string) bool {
			return isFixed && len(members) == 1 || shared[key[:length]] > 1 || isChosen(key)
		}
		goesOn := repeats(length) >= 8 && f.length-len(common) >= minIDLength
		isShown := hasUUIDs || f.isKnownByKey && f.Name != "" || length > 0 && all(isChosen) && !goesOn || repeats(length) < 2
		if len(shared) <= maxApplications && all(isPlausible) && isShown {
			return length, true
		}
	}
	length = len(f.head) + len(words.FindString(common[len(f.head):]))
	if length > len(f.head) && len(members) == 1 && strings.Trim(common[length:], hexDigits) != "" {
		return len(f.head), false // a single id may begin with something like a word
	}
	isUsualID := f.Name == "" && len(members) == 1 && slices.Contains([]int{21, 22, 32, 43, 64}, f.length)
	isMarked := length > 0 || len(members) > 1 && common == "" || isUsualID
	if !isMarked || repeats(length) >= 2 {
		return len(f.head), false
	}
	return length, true
}

// idWithin returns the offset of a part of the keys' prefix, which has the given length, that may itself be the session id,
// as in sess:ID:data. All parts are names, like a tenant's, if several random ids follow the same prefix.
func idWithin(members []Sample, length int) (start int, found bool) {
	followers := map[string]int{}
	for _, s := range members {
		if id := s.Key[length:]; looksRandom(id) && keytext.Words(id) != id {
			followers[s.Key[:length]]++
		}
	}
	for _, s := range members {
		start = 0
		for part := range strings.SplitAfterSeq(s.Key[:length], ":") {
			n := followers[s.Key[:length]]
			if n < 2 && mayBeID(strings.TrimSuffix(part, ":"), s.Key[start:length], n == 1) {
				return start, true
			}
			start += len(part)
		}
	}
	return 0, false
}

// mayBeID reports whether a part of a prefix may be the session id. rest is the prefix from that part on. If a random id
// follows the prefix, the part must be long and random, and letters before "sess" are the application's name.
func mayBeID(part, rest string, precedesID bool) bool {
	if !precedesID {
		return len(part) >= minShapeLength && keytext.Words(part) != part
	}
	isApplication := !strings.ContainsAny(part, "0123456789") && strings.Contains(strings.ToLower(rest), "sess")
	return !isApplication && keytext.LooksLikeID(part)
}

const (
	minIDLength    = 16 // a shorter id may be no session id, unless the operator says so
	minShapeLength = 8  // a SHAPE for shorter ids would fit ordinary names

	hexDigits = "0123456789abcdef"
	letters   = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

var (
	idCharacters   = regexp.MustCompile(`^[\w,+/=.~!-]{8,}$`)
	beginsWithWord = regexp.MustCompile(`^[a-z]{3,7}[_-][a-z0-9-]*$|^([a-z]+-){2}`)
	lockSuffix     = regexp.MustCompile(`(?i)[_.-]lock$`)
)

// looksRandom reports whether the rest of a key may be a session id, rather than a name such as saved-cart-of-7.
func looksRandom(id string) bool {
	isWords := beginsWithWord.MatchString(id) || strings.Trim(id, letters[:26]+"_.-") == "" && len(id) < minIDLength
	return idCharacters.MatchString(id) && !isWords && !lockSuffix.MatchString(id)
}

// shapeFor returns a SHAPE that tells the ids of some sessions from other keys under the same prefix, present or future. It has
// an alternative for each length. It returns "" if there is no session, or no SHAPE fits.
func (a *application) shapeFor(sessions []Sample) string {
	ids, byLength := []string(nil), map[int][]string{}
	for _, s := range sessions {
		ids, byLength[len(a.id(s))] = append(ids, a.id(s)), append(byLength[len(a.id(s))], a.id(s))
	}
	if a.Shape != "" && a.Shape != phpID && len(ids) > 0 && fits(a.Shape, ids) { // any long name has the shape phpID
		return a.Shape
	}
	var forms []string
	for _, length := range slices.Sorted(maps.Keys(byLength)) {
		forms = append(forms, a.formOf(byLength[length], length))
	}
	if slices.Contains(forms, "") {
		return ""
	}
	return strings.Join(forms, "|")
}

// formOf returns the SHAPE with the narrowest alphabet that fits ids of one length, or "". The alphabets are coarse, because a
// few ids cannot show that a character never occurs, unless they are hexadecimal.
func (f *framework) formOf(ids []string, length int) string {
	alphabets := []string{"[0-9a-f]", "[A-Za-z0-9_,-]", "[A-Za-z0-9_,+/=-]", "[A-Za-z0-9_,+/=.-]", "[A-Za-z0-9_,+/=.~!-]"}
	switch {
	case length < minShapeLength:
		return ""
	case fits("uuid", ids):
		return "uuid"
	case length < minIDLength: // names of this length are common, and most have punctuation
		alphabets = slices.Insert(alphabets, 1, "[A-Za-z0-9]")
	case slices.Contains(f.idLengths, length): // the framework's later ids may have other characters
		alphabets = alphabets[1:]
	}
	if f.Shape == phpID && length >= minIDLength {
		alphabets = slices.Insert(alphabets, 0, phpAlphabet)
	}
	count := fmt.Sprintf("{%d}", length)
	if i := slices.IndexFunc(alphabets, func(alphabet string) bool { return fits(alphabet+count, ids) }); i >= 0 {
		return alphabets[i] + count
	}
	return ""
}

func fits(text string, ids []string) bool {
	shape, err := scan.ParseShape(text)
	return err == nil && !slices.ContainsFunc(ids, func(id string) bool { return !shape.Match(id) })
}

// ShapeOfIDs returns a SHAPE for the keys under a prefix that consist of it and a random id, whatever their values are.
// It returns "" if there are none, or if they differ in length, since some of them are then probably no sessions.
func ShapeOfIDs(prefix string, samples []Sample) string {
	a := application{framework: new(framework), prefix: prefix}
	keys := filter(samples, func(s Sample) bool {
		return strings.HasPrefix(s.Key, prefix) && len(a.id(s)) >= minIDLength && looksRandom(a.id(s))
	})
	if slices.ContainsFunc(keys, func(s Sample) bool { return len(s.Key) != len(keys[0].Key) }) {
		return ""
	}
	return a.shapeFor(keys)
}
