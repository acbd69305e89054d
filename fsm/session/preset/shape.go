package preset

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// leastID is the length below which an id is not random enough for a session.
const leastID = 16

// alphabets are those of session ids, the narrowest first. A few ids cannot show that a character never occurs, unless they are
// hexadecimal.
var alphabets = []string{"[0-9a-f]", "[A-Za-z0-9_,-]", "[A-Za-z0-9_,+/=-]", "[A-Za-z0-9_,+/=.-]"}

// shapeOf returns the SHAPE that tells some sessions from all other keys that their prefix has or will have. It is "" if the
// preset's will do.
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
	if p.Shape != "" && p.Shape != phpID && fits(p.Shape) { // any long name fits PHP's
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
		candidates = alphabets[1:] // the framework's own ids must fit
	}
	if p.Shape == phpID {
		candidates = append([]string{phpAlphabet}, candidates...)
	}
	for _, alphabet := range candidates {
		if least >= leastID && fits(alphabet+lengths) {
			return alphabet + lengths, doubt
		}
	}
	return "", "the ids of the sessions are too short or too irregular for a SHAPE, so other keys under the prefix would count as sessions"
}

// HasNeighbours reports whether the preset would apply to sampled keys that the finding's Shape leaves out.
func (f Finding) HasNeighbours(samples []Sample) bool {
	wide, _ := scan.ParseShape(f.Preset.Shape)
	shape, _ := scan.ParseShape(f.Shape)
	return slices.ContainsFunc(samples, func(s Sample) bool {
		id, ok := strings.CutPrefix(s.Key, f.Prefix)
		return ok && wide.Match(id) && !shape.Match(id)
	})
}
