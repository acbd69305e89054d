package detect

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
)

// Code is a kind of issue, and its row in the table of issues.
type Code struct {
	Name       string // published: the API returns it, and the policy ACCEPT holds it
	effect     effect
	isAnswered bool // a named login settles it

	problem, remedy string // with {prefix}, {path}, {other}, and {ask} for the command that names a login
	fix             string // the beginning of the sentence that gives Issue.Fix
}

// effect says what an issue does to a plan. From misses on, it blocks the command.
type effect uint8

const (
	informs   effect = iota
	fails            // it concerns no application, so there is nothing to block
	weakens          // a revoke ends the right sessions, but may not be final
	misses           // it is a gap, through which a revoke may not end exactly its user's sessions
	doubts           // it blocks only a new path, since one in force shows that the operator has settled it
	withdraws        // the command would be refused or do harm, so the plan does not show it
	objects          // the command would override the operator, who may run it
)

// Issue is something that the operator should know or decide. It contains no session id, and no value of a session.
type Issue struct {
	*Code
	Prefix      string
	Path, Other string // the entry that it concerns, and a second entry or figure; the code's text says which

	InForce  bool    // the policies in force have this gap, so the status and a revoke warn of it
	Solved   bool    // the plan's command ends it
	Accepted bool    // the operator has accepted it
	Blocks   bool    // the plan's command is not run unasked
	Fix      Command // a command that ends it, which is for the operator to decide; or nil
	Accept   Command // the command by which the operator accepts it; or nil

	AwaitsVersion bool // Fix is refused until the cluster version has risen

	label string // its name in the policy ACCEPT, if that is not the code's
	scope string // the option that limits holdfast sessions detect to the prefix, for a shell; or ""
}

func (i Issue) is(other Issue) bool { return i.Code == other.Code && i.Path == other.Path }
func (i Issue) isOpenGap() bool     { return i.effect == misses && !i.Solved && !i.Accepted }

// Fails reports whether sessions stay unprotected because of the issue, even if it lets the plan's command run.
func (i Issue) Fails() bool {
	return i.Blocks || i.isOpenGap() || i.effect == fails
}

// Problem says what is wrong, as a lower-case clause.
func (i Issue) Problem() string { return i.fill(i.problem) }

// Remedy says in whole sentences what the operator can do, or is "". run ends the sentence that gives Fix.
func (i Issue) Remedy(run func(Command) string) string {
	text := i.fill(i.remedy)
	if i.AwaitsVersion {
		text = "Finish the upgrade first. " + text
	}
	if i.Fix != nil {
		text += " " + i.fill(i.fix) + ", " + run(i.Fix)
	}
	if i.Accept != nil {
		text += " To accept this, " + Inline(i.Accept)
	}
	return strings.TrimLeft(text, " ")
}

// Text is the problem and the remedy, after a word that says how much they matter.
func (i Issue) Text(run func(Command) string) string {
	switch {
	case i.Accepted:
		return "Accepted: " + i.Problem() + "."
	case i.Solved:
		return "At present, " + i.Problem() + "."
	case i.Fails():
		return strings.TrimRight("Issue: "+i.Problem()+". "+i.Remedy(run), " ")
	}
	return strings.TrimRight("Note: "+i.Problem()+". "+i.Remedy(run), " ")
}

// Inline ends a sentence with a command, for Issue.Remedy.
func Inline(c Command) string { return "run " + c.String() + "." }

func (i Issue) fill(text string) string {
	ask := "holdfast sessions detect --apply --user-id ID" + i.scope
	return strings.NewReplacer("{prefix}", Quote(i.Prefix), "{path}", i.Path, "{other}", i.Other, "{ask}", ask).Replace(text)
}

// Gap is an issue of the policies in force, as the status and a revoke show it.
type Gap struct {
	Prefix     string
	Problem    string // what is wrong, worded to follow "sessions under the prefix ..."
	Remedy     string // what the operator can do about it, in whole sentences
	Outside    bool   // the affected sessions are under no policy
	IsNote     bool   // the policy is not known to miss a session, but may take too much for one user's, or leaves a doubt
	NeedsBlock bool   // it concerns only requests that are running during a revoke, which a block stops
	Code       *Code
}

// String describes the gap in a lower-case clause: the prefix and the Problem.
func (g Gap) String() string {
	return fmt.Sprintf("sessions under the prefix %q %s", g.Prefix, g.Problem)
}

// Gaps returns the issues of the policies in force that the operator has not accepted.
func (p Plan) Gaps() (all []Gap) {
	for _, a := range p.Applications {
		for _, i := range filter(a.Issues, func(i Issue) bool { return i.InForce && !i.Accepted }) {
			problem := strings.TrimPrefix(i.Problem(), some)
			gap := Gap{Prefix: i.Prefix, Problem: problem, Remedy: i.Remedy(Inline), Outside: i.problem == isOutside,
				IsNote: i.Code == Excess || i.effect == informs, NeedsBlock: i.remedy == block, Code: i.Code}
			if !slices.Contains(all, gap) && len(all) < 4*maxApplications {
				all = append(all, gap)
			}
		}
	}
	return all
}

const (
	logIn     = "Log in, and run {ask} with the id of that login."
	some      = "some sessions "
	isOutside = some + "seem to lie outside every session policy"
	cannot    = "Holdfast cannot read the user in these sessions, which may be encrypted, compressed or in another format"
	setUser   = "A revoke finds only those for which the application has sent SESSION SETUSER, so send that after each login: " +
		"see docs/reference/sessions.md#session-setuser."
	block = "Revoke with --block, for longer than your slowest request."
)

// The table of issues, by subject: gaps, the user, the keys, the values, marks, the policies in force, and the whole store.
var (
	Outside = &Code{Name: "outside", effect: misses, problem: isOutside,
		remedy: "To protect them, log in there and run holdfast sessions detect --apply. To leave them unprotected, set FENCE off on the whole prefix of their keys."}
	OtherIDs = &Code{Name: "other-ids", effect: misses, isAnswered: true, problem: isOutside,
		remedy: "Their ids lack the SHAPE of that prefix: widen it, or give them another prefix. If you log in there, holdfast sessions detect --apply widens it for sessions that it can read."}
	Excess      = &Code{Name: "covers-records", effect: misses, problem: some + "share their policy with other records, which can lose writes", fix: "If all session ids have this form"}
	MissedLogin = &Code{Name: "missed-login", effect: misses, isAnswered: true, problem: some + "seem logged in at {path}, but the policy finds no user in them",
		remedy: "The user may be at {other} or at {path}. To add that kind of login, log in that way and run {ask} with its id."}
	SecondLogin = &Code{Name: "second-login", effect: misses, isAnswered: true, problem: some + "have a second login at {path}, which the policy does not read",
		remedy: "To add it, log in only that way and run {ask} with its id."}
	HoldsID = &Code{Name: "holds-id", effect: misses, problem: some + "hold this id at {path}, which the policy does not take for their user",
		remedy: "If it is another id of those sessions' user, revoke by the id at {other}. If it is an impersonation, also revoke the " +
			"impersonated user. If it is a login, add it with {ask} and this id."}
	MayHoldID = &Code{Name: "may-hold-id", problem: some + "of other users hold this id at {path}",
		remedy: "If that is an impersonation, also revoke the impersonated user."}
	SharedID = &Code{Name: "shared-id", effect: misses, problem: some + "differ at {path} although the policy finds one user in them, so a revoke can log out several people",
		remedy: logIn}
	SessionIDs = &Code{Name: "session-ids", effect: misses, problem: some + "have their own session id as their user, by which nobody can revoke", remedy: logIn}
	LostMark   = &Code{Name: "lost-mark", effect: misses, problem: some + "get their mark where the framework drops it, so logins are dropped or late writes pass",
		remedy: "holdfast sessions detect --apply moves it."}

	NoUser = &Code{Name: "no-user", effect: withdraws, problem: "no sampled session has the framework's own entry for the user, or a plain one such as userId",
		remedy: logIn}
	AmbiguousID = &Code{Name: "ambiguous-id", effect: withdraws, problem: "the named id lies at {path}, but the user may also be at {other}",
		remedy: "If the former is right, log in as a second user too, and run {ask} with a --user-id for each of the two."}
	SecondID = &Code{Name: "second-id", effect: withdraws, problem: "a named id lies at {path} in sessions whose user is at {other}, and a revoke " +
		"finds a session by one id only", remedy: "Revoke by the id at {other}, and name only that.", fix: "To revoke by the id at {path} instead"}
	MaybeName = &Code{Name: "maybe-name", effect: doubts, problem: "the entry {path} may hold a name for display, which several people can share",
		remedy: logIn}
	RivalPaths = &Code{Name: "rival-paths", effect: doubts, problem: "the user may be at {path} or at {other}", remedy: logIn}
	EqualIDs   = &Code{Name: "equal-ids", problem: some + "count as one user's if they have the same id at {other} and at {path}, so a revoke can log out two people",
		remedy: "A cookie and a prefix for each kind of login would keep them apart."}
	MaybeGuest = &Code{Name: "maybe-guest", effect: doubts, isAnswered: true, problem: "the user {other} may stand for guests, and is taken for that",
		remedy: "If it is a real user, set GUEST off."}
	Databases = &Code{Name: "databases", effect: doubts, problem: "the databases {path} and {other} may belong to two applications with the same user ids, " +
		"and a revoke covers both unless it names a DB"}
	HasFlag    = &Code{Name: "flag", problem: "these sessions have the flag {path}. A logout is protected only if it also removes the user, or deletes the session"}
	FlagLogout = &Code{Name: "flag-logout", effect: doubts, isAnswered: true, problem: "a logout seems to clear only the flag {path}, which a late write can undo",
		remedy: "Let it also remove the user."}

	UnclearPrefix = &Code{Name: "unclear-prefix", effect: withdraws, problem: "the keys do not show where their prefix ends",
		remedy: "Log in from a second browser, or give --prefix with the part that all sessions of an application share."}
	TwoFrameworks  = &Code{Name: "two-frameworks", effect: doubts, problem: "the sessions of two frameworks share the prefix", remedy: "Give each application its own."}
	MaybeOtherData = &Code{Name: "maybe-other-data", effect: withdraws, problem: "these keys may be other data, which a revoke would delete",
		remedy: "If they are sessions, give --prefix. If that does not settle it, log in with a new account, and name its id as well."}
	Unsigned = &Code{Name: "unsigned", effect: withdraws, isAnswered: true, problem: "some of these keys have nothing that only a known framework writes, so they may be other data",
		remedy: "If they are sessions, run {ask} with the id of a login."}
	NoSignature = &Code{Name: "no-signature", problem: "nothing in these values shows that they are sessions, so the status cannot warn you if their prefix changes"}
	NoShape     = &Code{Name: "no-shape", effect: withdraws, problem: "no SHAPE tells these session ids from other keys, so a preset could harm those",
		remedy: "Use the framework's own ids, or random ones of at least 16 characters. If the prefix will never have other keys, " +
			"the preset works without a SHAPE: see docs/reference/sessions.md#presets."}
	ShortIDs = &Code{Name: "short-ids", effect: withdraws, isAnswered: true, problem: "the ids are so short that their SHAPE may also fit other keys",
		remedy: "Use random ones of at least 16 characters. If no other key under the prefix has their length, run {ask} with the id of a login."}
	MixedIDs = &Code{Name: "mixed-ids", effect: doubts, isAnswered: true, problem: "the ids of the sessions differ in length, so their SHAPE may also fit other keys",
		remedy: "If they are all sessions, run {ask} with the id of a login."}
	OtherRecords = &Code{Name: "other-records", effect: doubts, problem: "some values with a user and a session's kind of id look like other data, which a revoke would delete",
		remedy: "Give the sessions a prefix of their own."}
	OtherForm  = &Code{Name: "other-form", effect: doubts, problem: "some sessions hold their user in another form or format, as those of a second application would", remedy: logIn}
	Unreadable = &Code{Name: "unreadable", problem: "some sessions cannot be read, so a revoke can miss them", remedy: "SESSION EXPLAIN says why."}

	Opaque       = &Code{Name: "opaque", effect: withdraws, problem: cannot, remedy: setUser + " They need a policy with a prefix of their own and a SHAPE."}
	OpaqueReused = &Code{Name: "opaque-reused-ids", effect: withdraws, problem: cannot, fix: "To give them a policy first",
		remedy: "This framework reuses the ids of deleted sessions, so a fence would drop logins, and a late write can undo a logout. " + setUser}
	OpaqueUnfenced = &Code{Name: "opaque-unfenced", effect: withdraws, problem: cannot, fix: "To set that fence",
		remedy: setUser + " A fence can keep a late write from recreating a deleted session. Use it only if all keys with this SHAPE are sessions, " +
			"and if the application replaces a session id that the store does not know. Otherwise it drops writes or logins for 10 minutes."}

	UnknownMarks = &Code{Name: "unknown-marks", problem: "Holdfast does not know this framework. It adds the entry holdfast_mark to each login, which the framework must save back",
		remedy: "The status warns if it does not. If its serializer rejects unknown entries, set MARK off on the prefix before you protect it."}
	SlowRequest = &Code{Name: "slow-request", effect: weakens, problem: some + "do not keep their mark, so a slow request can survive a revoke or a logout",
		remedy: block, fix: "To protect them better"}
	UnmarkedSaves = &Code{Name: "unmarked-saves", problem: some + "can be saved without their mark, as at a login, and a slow request that does so can survive a revoke",
		remedy: block}
	UnprovenMarks = &Code{Name: "unproven-marks", problem: some + "have not been saved with their mark yet, so a slow request may be able to survive a revoke",
		remedy: block}

	Exempt          = &Code{Name: "exempt", problem: "FENCE off leaves these sessions unprotected on purpose", remedy: "To protect them, delete that policy first."}
	Trial           = &Code{Name: "trial", effect: objects, problem: "a trial is running, which drops no late write", remedy: "The preset without OBSERVE ends it."}
	FenceOff        = &Code{Name: "fence-off", effect: objects, problem: "the policy in force has FENCE off, so a slow request can undo a logout"}
	DeletesAtLogout = &Code{Name: "deletes-at-logout", problem: "the policy in force deletes what a logout leaves in the session, which marks make unnecessary"}
	SetByHand       = &Code{Name: "set-by-hand", effect: objects, problem: "the plan would change the option {path}, which you have set"}
	OldCluster      = &Code{Name: "old-cluster", effect: withdraws, problem: "these policies need cluster version {other}", remedy: "Run this again after holdfast upgrade finish, which ends the possibility of a rollback."}
	OtherPath       = &Code{Name: "other-path", effect: doubts, isAnswered: true, problem: "the policy in force has found users in another place, whom the new one might miss",
		remedy: logIn}
	ReplacesShape = &Code{Name: "replaces-shape", effect: withdraws, problem: "the policy in force has another SHAPE, whose sessions would lose their protection"}
	LacksShape    = &Code{Name: "lacks-shape", problem: "the session policy lacks a SHAPE, so other records under the prefix can lose writes",
		fix: "If all its session ids have this form, and each longer prefix has its own preset"}
	OuterLimits   = &Code{Name: "outer-limits", effect: doubts, problem: "a policy of their own would exempt these sessions from the limits of the prefix {other}"}
	OtherDatabase = &Code{Name: "other-database", effect: objects, problem: "a policy applies in every database, and keys of this form also lie outside database {other}"}
	EvictsTooMuch = &Code{Name: "evicts-too-much", problem: "the policy ANONYMOUS may remove more than a crawler's sessions, because the policy has a gap or no SHAPE", fix: "To stop it"}

	NoSessions = &Code{Name: "no-sessions", effect: fails, problem: "no sessions of a known framework among the samples",
		remedy: logIn + " If sessions are rare among the keys or their values are encrypted, give --prefix."}
	Elsewhere = &Code{Name: "elsewhere", effect: fails, problem: "the keys that look like sessions lie outside database {other}"}
	UnknownID = &Code{Name: "unknown-id", effect: fails, problem: "no session holds a named id as its user",
		remedy: "Log in first, and write the id exactly as the application stores it. If no entry has it, or the values are encrypted, " +
			"see docs/reference/sessions.md#session-setuser."}
	DjangoCachedDB = &Code{Name: "cached-db", problem: "Django's cached_db engine has written some keys. No policy can end those sessions, because Django reloads them from its database"}
	IdlePolicy     = &Code{Name: "idle-policy", problem: "the policy in force for the prefix {prefix} matches no sampled session"}
	EvictsAll      = &Code{Name: "evicts-all", problem: "the prefix {prefix} has ANONYMOUS evict. When memory is full, that also removes sessions " +
		"which browsers have come back to, so it empties carts, and logs out people whose login the policy cannot see", fix: "To evict only sessions that were never read",
		remedy: "Only a crawler that keeps its cookie needs it. The rise to cluster version 9 narrows it unless it is accepted. If memory is full, change it no earlier than {other} minutes after the " +
			"cluster version has risen, so that enough of a crawler's sessions are known to be unread."}
	UnshapedFence = &Code{Name: "unshaped-fence", problem: "the prefix {prefix} has a FENCE with the option all but no SHAPE, so it can drop writes " +
		"to other records under the prefix, such as an identity provider's logout",
		remedy: "Add a SHAPE that fits only the session ids: see docs/reference/sessions.md#session-setuser."}
)

// LoginRemedy says in whole sentences what an operator can do if a rule's fence drops real logins.
func LoginRemedy(rule *session.Rule) string {
	const newID = "the application take a new session id at each login."
	const reuses = "The application reuses the ids of deleted sessions. Make " + newID
	switch {
	case rule.Fence != 0 && rule.User == "": // any fence would drop the login at its SESSION SETUSER
		return fmt.Sprintf("%s Or run POLICY SET %s FENCE off, after which a late write can undo a logout.", reuses, Quote(rule.Prefix))
	case rule.FenceAll:
		return fmt.Sprintf("%s Or run POLICY SET %s FENCE %ds, after which a late write can recreate a session that Holdfast cannot read.",
			reuses, Quote(rule.Prefix), (rule.Fence+999)/1000)
	case rule.Marks == session.MarkLogin || rule.Field != "" || rule.User == "":
		return "Holdfast cannot mark these sessions, so make " + newID
	}
	return fmt.Sprintf("The application empties the session at login. Make %s Or run POLICY SET %s MARK login, "+
		"which lets a late write pass if it empties the session too.", newID, Quote(rule.Prefix))
}
