package preset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session/scan"
)

// Touch is a value of the policy TOUCH that is proposed beside a preset. POLICY PRESET never sets it, because it gives
// something up.
type Touch struct{ Value, Caveat string }

const endsLate = "TOUCH covers every key under the prefix, also those that are no sessions. A session may end up to 5 % late"

// SlackTouch and LocalTouch are the proposals below cluster version 4, and from it on.
var (
	SlackTouch = Touch{"5%", endsLate + "."}
	LocalTouch = Touch{"5%,local", endsLate + ", and a touch may answer 1 for a session that another host has just deleted."}
)

// SuitsTouch reports whether the framework gains by the policy TOUCH, and its prefix holds nothing but sessions. The policy
// knows no shape, so it would also delay the expiry of other keys, such as the expires: keys of Spring's indexed repository.
func (f Finding) SuitsTouch(samples []Sample) bool {
	shape, err := scan.ParseShape(cmp.Or(f.Shape, f.Preset.Shape))
	if err != nil || !f.Preset.Touches || f.Prefix == "" {
		return false
	}
	r := reader{Preset: f.Preset, scanner: new(scan.Scanner)} // it needs no path to tell a counter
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

// IsNamedForSessions reports whether the prefix is certain and its name reserves it for sessions, so that other keys are unlikely
// to appear there.
func (f Finding) IsNamedForSessions() bool {
	return f.prefixDoubt == "" && (f.Recognized > 0 || f.Doubt == "") && speaksOfSessions(f.Prefix)
}

// alwaysWrites reports whether a session shows that its application sends no touches. Fastify saves through a script from 11.2 on,
// and with a maxAge it changes the value each time.
func (p *Preset) alwaysWrites(s Sample) bool {
	hasMaxAge := s.has(`"originalMaxAge":`) && !s.has(`"originalMaxAge":null`)
	return p.Name == "fastify" && (hasMaxAge || s.has(fastifyMetadata))
}

// Advise proposes t for each prefix that suits it, and adds up the touches of their sessions, which are given by key. No key may be
// among the samples twice, because a part of its id would pass for a shared prefix.
func (t Touch) Advise(samples []Sample, touches map[string]int, hints Hints) (advice []string, saved int) {
	const words = "Most writes only extend sessions. POLICY SET %s TOUCH %s saves such writes. %s POLICY SET %[1]s TOUCH 0%% declines."
	for _, f := range DetectWith(samples, hints) {
		f.Preset.Touches = f.Preset.Touches || speaksOfSessions(f.Prefix) // other frameworks can be configured to touch
		r, own := f.Preset.reader(new(scan.Scanner), ""), 0
		for _, s := range f.samples {
			if r.recognizes(s) {
				own += touches[s.Key]
			}
		}
		if own > 0 && f.surePrefix && f.SuitsTouch(samples) && !strings.Contains(f.Prefix, "*") { // POLICY SET refuses patterns
			advice = append(advice, fmt.Sprintf(words, Quote(f.Prefix), t.Value, t.Caveat))
			saved += own
		}
	}
	return advice, saved
}
