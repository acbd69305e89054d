package preset

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// minIDLength is the length in bytes below which an id is not random enough to be a session id.
const minIDLength = 16

// alphabets lists the character classes that shapeOf tries for session ids, the narrowest first. They are coarse,
// because a few sampled ids cannot show that a character never occurs, unless the ids are hexadecimal.
var alphabets = []string{"[0-9a-f]", "[A-Za-z0-9_,-]", "[A-Za-z0-9_,+/=-]", "[A-Za-z0-9_,+/=.-]"}

// shapeOf returns a SHAPE (a pattern for session ids) that distinguishes the sampled sessions from other keys, present
// or future, under the same prefix. doubt is a text for Finding.Doubt if the distinction is uncertain. The shape is ""
// if Preset.Shape suffices, or if no shape fits.
func (p *Preset) shapeOf(prefix string, sessions []Sample) (shape, doubt string) {
	if len(sessions) == 0 {
		return "", ""
	}
	fits := func(text string) bool {
		shape, err := scan.ParseShape(text)
		return err == nil && !slices.ContainsFunc(sessions, func(s Sample) bool { return !shape.Match(s.Key[len(prefix):]) })
	}
	byLength := func(a, b Sample) int { return len(a.Key) - len(b.Key) }
	least := len(slices.MinFunc(sessions, byLength).Key) - len(prefix)
	most := len(slices.MaxFunc(sessions, byLength).Key) - len(prefix)
	if p.Shape != "" && p.Shape != phpID && fits(p.Shape) {
		// Keep the preset's own shape if all ids match it, except for PHP's, which is so wide that any long name
		// matches.
		return "", ""
	}
	if fits("uuid") {
		return "uuid", ""
	}
	lengths := fmt.Sprintf("{%d}", least)
	if least < most {
		lengths = fmt.Sprintf("{%d,%d}", least, most)
		doubt = "the ids of the sessions differ in length, so their SHAPE may also fit other keys"
	}
	candidates := alphabets
	if slices.Contains(p.idLengths, least) {
		// The sampled ids have a length that the framework generates, so skip the hexadecimal alphabet: the shape must
		// also match the framework's future ids, which may have other characters.
		candidates = alphabets[1:]
	}
	if p.Shape == phpID {
		candidates = append([]string{phpAlphabet}, candidates...)
	}
	for _, alphabet := range candidates {
		if least >= minIDLength && fits(alphabet+lengths) {
			return alphabet + lengths, doubt
		}
	}
	return "", "the ids of the sessions are too short or too irregular for a SHAPE, so other keys under the prefix would count as sessions"
}

// FitsNoShape reports whether the ids of the sampled sessions are too short or too irregular for a SHAPE, so that a
// preset would apply to every key under the prefix.
func (f Finding) FitsNoShape() bool { return f.fitsNoShape }

// HasNeighbours reports whether the preset's own shape would match sampled keys that the finding's Shape excludes.
//
// Deprecated: Holdfast does not use it.
func (f Finding) HasNeighbours(samples []Sample) bool {
	wide, _ := scan.ParseShape(f.Preset.Shape)
	shape, _ := scan.ParseShape(f.Shape)
	return slices.ContainsFunc(samples, func(s Sample) bool {
		id, ok := strings.CutPrefix(s.Key, f.Prefix)
		return ok && wide.Match(id) && !shape.Match(id)
	})
}

// lockSuffix matches the key of a session's lock, whose session may be missing from the samples.
var lockSuffix = regexp.MustCompile(`(?i)[_.-]lock$`)

// ShapeOfIDs returns a SHAPE for the keys under a prefix that consist of it and a random id, whatever their values are.
// It returns "" if there are none, or if they differ in length, since some of them are then probably no sessions.
func ShapeOfIDs(prefix string, samples []Sample) string {
	var keys []Sample
	for _, s := range slices.SortedFunc(slices.Values(samples), func(a, b Sample) int { return strings.Compare(a.Key, b.Key) }) {
		id, ok := strings.CutPrefix(s.Key, prefix)
		isOfPrevious := len(keys) > 0 && strings.HasPrefix(s.Key, keys[len(keys)-1].Key) // another record of the previous session
		if ok && !isOfPrevious && !lockSuffix.MatchString(id) && randomID.MatchString(id) && !beginsWithWord.MatchString(id) {
			keys = append(keys, s)
		}
	}
	shape, doubt := new(Preset).shapeOf(prefix, keys)
	if doubt != "" {
		return ""
	}
	return shape
}
