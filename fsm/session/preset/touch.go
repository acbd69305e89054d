package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Touch is a proposed value of the policy TOUCH, with the caveat to show the operator. POLICY PRESET never sets TOUCH,
// because it trades exact expiry for fewer writes.
type Touch struct{ Value, Caveat string }

const endsLate = "TOUCH covers every key under the prefix, also those that are no sessions. A session may end up to 5 % late"

// The proposed values of TOUCH: SlackTouch before cluster version 4, and LocalTouch from that version on.
var (
	SlackTouch = Touch{"5%", endsLate + "."}
	LocalTouch = Touch{"5%,local", endsLate + ", and a touch may answer 1 for a session that another host has just deleted."}
)

// SuitsTouch reports whether the framework benefits from the policy TOUCH, and the finding's prefix holds nothing but
// sessions. TOUCH ignores SHAPE, so it would also delay the expiry of other keys, such as the expires: keys of Spring's
// indexed repository.
func (f Finding) SuitsTouch(samples []Sample) bool {
	shape, err := scan.ParseShape(cmp.Or(f.Shape, f.Preset.Shape))
	if err != nil || !f.Preset.Touches || f.Prefix == "" {
		return false
	}
	// Read the sampled values without a path to the user id, because it is enough to recognize those that are bare
	// numbers, such as counters.
	r := reader{Preset: f.Preset, scanner: new(scan.Scanner)}
	return !slices.ContainsFunc(samples, func(s Sample) bool {
		id, covered := strings.CutPrefix(s.Key, f.Prefix)
		if !covered {
			return false
		}
		isCounter := s.Value != nil && r.find(s).Reason == scan.Stray
		isHash := s.Fields != nil && r.Field == ""
		return isCounter || isHash || !shape.Match(strings.TrimSuffix(id, f.Preset.LockSuffix)) || r.alwaysWrites(s)
	})
}

// IsNamedForSessions reports whether the finding's prefix is certain and contains a word such as "session", so that
// other keys are unlikely to appear under it.
func (f Finding) IsNamedForSessions() bool {
	return f.prefixDoubt == "" && (f.Recognized > 0 || f.Doubt == "") && speaksOfSessions(f.Prefix)
}

// alwaysWrites reports whether a session shows that its application never merely extends the TTL, so that TOUCH would
// save nothing. @fastify/session saves through a script from version 11.2 on, and changes the session's value each time
// if the cookie has a maxAge. express-openid-connect always changes it.
func (p *Preset) alwaysWrites(s Sample) bool {
	hasMaxAge := s.has(`"originalMaxAge":`) && !s.has(`"originalMaxAge":null`)
	return p.Name == "fastify" && (hasMaxAge || s.has(fastifyMetadata)) || s.isOpenIDs()
}

// Advise returns one hint for each detected prefix for which the TOUCH value t is suitable, and the total number of
// touches (TTL extensions) that those policies would keep out of the log. touches holds the number of touches by key.
// No key may be among the samples twice, because part of its id would be mistaken for a shared prefix.
func (t Touch) Advise(samples []Sample, touches map[string]int, hints Hints) (advice []string, saved int) {
	const words = "Most writes only extend sessions. POLICY SET %s TOUCH %s saves such writes. %s POLICY SET %[1]s TOUCH 0%% declines."
	for _, f := range DetectWith(samples, hints) {
		// A prefix with a word such as "session" qualifies for TOUCH too, because frameworks that send no touches by
		// default can be configured to.
		f.Preset.Touches = f.Preset.Touches || speaksOfSessions(f.Prefix)
		r, own := f.Preset.reader(new(scan.Scanner), ""), 0
		for _, s := range f.samples {
			if r.recognizes(s) {
				own += touches[s.Key]
			}
		}
		if own > 0 && f.surePrefix && f.SuitsTouch(samples) && !strings.Contains(f.Prefix, "*") { // POLICY SET refuses a prefix with a *
			advice = append(advice, fmt.Sprintf(words, Quote(f.Prefix), t.Value, t.Caveat))
			saved += own
		}
	}
	return advice, saved
}
