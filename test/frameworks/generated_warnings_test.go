package frameworks

import (
	"slices"
	"strings"
)

// checkWarnings compares each finding of the status with what the application has stored. A text that the test does not
// know counts as untrue.
func (r *applicationRun) checkWarnings(findings []finding) {
	if findings == nil {
		return
	}
	var outside, missed, shared, unreadable bool
	owners := map[string]*person{}
	for _, s := range r.sessions() {
		fields := r.explain(s)
		state, user := textField(fields, "state"), textField(fields, "user")
		outside = outside || state == "other"
		unreadable = unreadable || state == "unreadable"
		missed = missed || s.owner != nil && user == ""
		if user != "" {
			owner, isKnown := owners[user]
			shared = shared || isKnown && owner != s.owner
			owners[user] = s.owner
		}
	}
	claims := map[string]bool{
		"seem to lie outside every session policy": outside || hasBareID(r.early.neighbours) || hasBareID(r.late.neighbours),
		"but the policy finds no user in them":     missed,
		"have a second login":                      r.is("a second kind of user"),
		"a revoke can log out several people":      shared,
		"cannot read":                              unreadable,
	}
	for _, f := range findings {
		if r.checkClaims(f.Summary, claims) == 0 {
			r.violate(untrue, "unknown: %s", f.Summary)
		}
	}
}

// isWarnedEarlier reports whether a session lies outside the policies, and the operator has been told although the status
// is silent: by detect, that it would not notice that, or by an error of SESSION SETUSER.
func (r *applicationRun) isWarnedEarlier(s storedSession) bool {
	if textField(r.explain(s), "state") != "other" {
		return false
	}
	if r.sealed {
		_, err := r.ours.Do("SESSION", "SETUSER", s.key, "anybody")
		return err != nil
	}
	return strings.Contains(r.advice, "cannot warn you")
}

// checkReasons checks that detect has said why the application is unprotected, and that each reason fits its traits.
func (r *applicationRun) checkReasons() {
	isShort := r.is("short or irregular ids")
	lacksSignature := r.sealed || isShort || r.is("its own session ids", "an odd prefix")
	isUnread := lacksSignature && !strings.Contains(r.advice, " 0 unreadable")
	hasOtherNames := r.is("its own login", "a variant of the framework's login", "entries beside the login", "typed input", "a second kind of user")
	hasOtherLengths := hasBareID(r.early.neighbours) || hasBareID(r.late.neighbours) || r.is("an odd prefix", "session ids that change", "a prefix that changes")
	isElsewhere := func(n neighbour) bool { return n.db != r.early.sessions[0].db }
	sharesPrefix := func(n neighbour) bool { return strings.HasPrefix(n.key, r.early.sessions[0].prefix) }
	claims := map[string]bool{
		"no sessions of a known framework":              lacksSignature,
		"other data":                                    lacksSignature,
		"The keys do not tell sessions from other data": isShort || r.is("an odd prefix") || slices.ContainsFunc(r.early.neighbours, sharesPrefix),
		"No SHAPE tells":                                isShort,
		"may also fit other keys":                       hasOtherLengths,
		"too short or too irregular":                    isShort,
		"no sampled session names a user":               r.sealed || hasOtherNames || isUnread,
		"If no entry has the user's id":                 r.sealed || hasOtherNames || isUnread,
		"Choose the PATH":                               hasOtherNames,
		"the sample does not show that":                 hasOtherNames,
		"look like sessions lie outside database":       slices.ContainsFunc(r.early.neighbours, isElsewhere),
	}
	if r.checkClaims(r.advice, claims) == 0 && !(r.rejected && hasOtherNames) {
		r.violate(untrue, "detect gives no reason")
	}
}

// checkClaims reports each claim in a text that is false, and returns how many claims it has found.
func (r *applicationRun) checkClaims(text string, claims map[string]bool) (found int) {
	for claim, isTrue := range claims {
		if !strings.Contains(text, claim) {
			continue
		}
		found++
		if !isTrue {
			r.violate(untrue, "%s", claim)
		}
	}
	return found
}

// is reports whether the application has one of some traits.
func (a *generatedApp) is(traits ...string) bool {
	return slices.ContainsFunc(traits, func(trait string) bool { return slices.Contains(a.traits, trait) })
}

func hasBareID(neighbours []neighbour) bool {
	return slices.ContainsFunc(neighbours, func(n neighbour) bool { return n.hasBareID })
}
