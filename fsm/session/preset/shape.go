package preset

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// leastID is the length below which an id is not random enough for a session.
const leastID = 16

// narrow returns a SHAPE for the recognized sessions, if other strings under their prefix would pass for sessions too.
func (r *reader) narrow(prefix string, samples, recognized []Sample) (shape, doubt string) {
	if len(recognized) == 0 {
		return "", ""
	}
	if slices.ContainsFunc(recognized, func(s Sample) bool { return !r.covers(prefix, s.Key) }) {
		return "", "some ids lack the preset's SHAPE " + r.Shape
	}
	lengths := map[int]bool{}
	for _, s := range recognized {
		lengths[len(s.Key)] = true
	}
	isStranger := func(s Sample) bool {
		if !r.covers(prefix, s.Key) || r.recognizes(s) || r.find(s).Reason == scan.Stray {
			return false
		}
		return !lengths[len(s.Key)] || strings.Contains(s.Key[len(prefix):], ":")
	}
	if !slices.ContainsFunc(samples, isStranger) && (prefix != "" || r.Shape != "") {
		return "", ""
	}
	shape = commonShape(prefix, recognized)
	if shape == "" {
		return "", "other keys share the prefix, and the ids of the sessions have no common shape that would keep them apart"
	}
	return shape, ""
}

// commonShape returns the SHAPE of the ids of some sessions, or "".
func commonShape(prefix string, sessions []Sample) string {
	length := len(sessions[0].Key) - len(prefix)
	shape, err := scan.ParseShape(fmt.Sprintf("[A-Za-z0-9_,-]{%d}", length))
	if err != nil || length < leastID || slices.ContainsFunc(sessions, func(s Sample) bool { return !shape.Match(s.Key[len(prefix):]) }) {
		return ""
	}
	return shape.String()
}

// precaution returns a SHAPE for sessions whose prefix may also hold records that the sample lacks. A path such as userId would
// find users in those, and a revoke would delete them. Only the framework's own ids are sure to keep their shape.
func (f Finding) precaution(recognized []Sample) string {
	if len(recognized) == 0 || f.Guess == "" || f.Preset.Shape != "" || !strings.Contains(f.Preset.Root, "@json") || speaksOfSessions(f.Prefix) {
		return ""
	}
	key := recognized[0].Key
	if !slices.Contains(f.Preset.idLengths, len(key)-len(f.Prefix)) && !endsWithUUID.MatchString(key) {
		return ""
	}
	return commonShape(f.Prefix, recognized)
}
