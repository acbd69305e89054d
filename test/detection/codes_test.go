package detection

import (
	"slices"

	"holdfast/internal/detect"
)

// checkCode compares an issue with what the generator knows. A code that is not listed must never occur. A gap that is not in
// force describes the planned policies, which the store does not have yet.
func (r *applicationRun) checkCode(code *detect.Code, inForce bool) {
	var outside, missed, shared bool
	owners := map[string]*person{}
	for _, s := range r.stored {
		state, user := r.store.explain(s)
		outside = outside || state == "other"
		missed = missed || s.owner != nil && (state != "user" || !slices.Contains(s.owner.identifiers(), user))
		shared = shared || user != "" && owners[user] != nil && owners[user] != s.owner
		owners[user] = s.owner
	}
	hasOtherIDs := r.is("its own session ids", "short or irregular ids", "session ids that change", "an odd prefix", "a prefix that changes")
	hasLookalikes := slices.ContainsFunc(r.neighbours, func(n neighbour) bool { return n.write[0] == "SET" })
	hasBareIDs := slices.ContainsFunc(r.neighbours, func(n neighbour) bool { return n.hasBareID })
	lacksSignature := r.isUnknown || r.sealed || hasOtherIDs
	hasOtherNames := r.is("its own login", "a variant of the framework's login", "a login that moves", "a second kind of user", "entries beside the login")

	var isTrue bool
	switch code {
	case detect.Outside, detect.OtherIDs:
		isTrue = outside || hasBareIDs
	case detect.MissedLogin:
		isTrue = missed || !inForce && hasOtherNames
	case detect.HoldsID, detect.MayHoldID:
		isTrue = missed || hasOtherNames
	case detect.SecondLogin, detect.EqualIDs:
		isTrue = r.is("a second kind of user", "a login that moves") || hasBareIDs
	case detect.SharedID:
		isTrue = shared || !inForce && hasOtherNames
	case detect.NoUser, detect.RivalPaths, detect.MaybeName, detect.SecondID, detect.OtherPath, detect.OtherForm, detect.Unreadable, detect.HasFlag, detect.FlagLogout:
		isTrue = hasOtherNames || lacksSignature
	case detect.AmbiguousID:
		isTrue = hasOtherNames || lacksSignature && hasLookalikes || hasBareIDs || r.isUnknown && r.userIDs == idForm{}
	case detect.MaybeGuest:
		isTrue = r.is("guests")
	case detect.Databases:
		isTrue = r.is("a database that changes") || hasBareIDs || lacksSignature && hasLookalikes
	case detect.UnclearPrefix:
		isTrue = r.is("an odd prefix", "a prefix that changes") || lacksSignature
	case detect.NoSessions, detect.Unsigned, detect.NoSignature, detect.MaybeOtherData, detect.UnknownID, detect.UnknownMarks:
		isTrue = lacksSignature || hasBareIDs
	case detect.Opaque, detect.OpaqueReused, detect.OpaqueUnfenced:
		isTrue = r.sealed || lacksSignature && hasLookalikes // of records that the plan takes for sessions, perhaps
	case detect.ShortIDs, detect.NoShape:
		isTrue = r.is("short or irregular ids", "an odd prefix") || lacksSignature && hasLookalikes
	case detect.MixedIDs, detect.OtherRecords:
		isTrue = hasOtherIDs || hasBareIDs || lacksSignature && hasLookalikes
	case detect.OtherDatabase, detect.Elsewhere:
		isTrue = r.is("a database that changes") || hasLookalikes
	case detect.SlowRequest, detect.UnprovenMarks, detect.UnmarkedSaves:
		isTrue = lacksSignature || hasBareIDs || hasOtherNames
	}
	if !isTrue {
		r.violate(untrue, "%s", code.Name)
	}
}

// is reports whether the application has one of some traits.
func (a *generatedApp) is(traits ...string) bool {
	return slices.ContainsFunc(traits, func(trait string) bool { return slices.Contains(a.traits, trait) })
}
