package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm"
)

// This file puts the answers about a user's sessions into words. The console's page and holdfast sessions both print these
// sentences as they are, so the two cannot differ.

// causeText is the name of a cause of SESSION HISTORY, and what it means.
type causeText struct{ title, meaning string }

var causeTexts = map[string]causeText{
	"logout":   {"Logout", "A client deleted the session, or saved it without the user."},
	"ttl":      {"Expired", "The TTL that the application had set ran out."},
	"idle":     {"Idle too long", "The policy IDLE ended it."},
	"lifetime": {"Lifetime reached", "The policy LIFETIME ended it."},
	"cap":      {"Too many sessions", "The policy CAP ended it to make room for a newer one."},
	"revoke":   {"Revoked", "A revoke ended it."},
	"eviction": {"Evicted", "The memory was full, and the maxmemory-policy evicted it."},
	"flush":    {"Flushed", "Its whole database was emptied."},
	"replaced": {"Replaced", "Another user logged in on the same key."},
	"fence":    {"Ended by a fence", "Holdfast ended it after a dropped write, because it stemmed from a revoked session or held up a login."},
	"restore":  {"Restored", "The cluster was restored or recovered to this time, which lost any later logins and the record of later endings."},
	"new-id":   {"New id", "This was no logout: the session continued under another id."},
	"moved":    {"Moved", "It was put into another database."},
	"dropped":  {"Write dropped", "A late save would have brought the ended session back."},
	"blocked":  {"Login dropped", "A revoke had blocked the user."},
}

// explainedEndings converts the list "ended" of SESSION HISTORY or EXPLAIN, and gives each entry a title and an explanation.
func (r *request) explainedEndings(list any) []object {
	all, isExact := objectsOf(list), r.console.Node.Status().Version >= fsm.VersionExactHistory
	for _, e := range all {
		explainEnding(e, isExact)
	}
	return all
}

// explainEnding adds the words to one entry. isExact says whether the cluster version tells a change of id from a guess.
func explainEnding(e object, isExact bool) {
	cause, _ := e["cause"].(string)
	command, _ := e["command"].(string)
	by, _ := e["by"].(string)
	if cause == "new-id" && !isExact && !strings.HasPrefix(command, "rename") {
		cause = "logout"
		e["cause"], e["guess"] = cause, "new-id"
	}
	text := causeTexts[cause]
	sentences := []string{text.meaning}
	command = strings.ToUpper(strings.ReplaceAll(command, "|", " "))
	switch {
	case by != "":
		sentences = append(sentences, fmt.Sprintf("The ACL user %s ran %s.", by, command))
	case command != "":
		sentences = append(sentences, fmt.Sprintf("The command was %s.", command))
	}
	switch {
	case e["guess"] != nil:
		sentences = append(sentences, "It may have been a change of id, but that is a guess: the user logged in on another key at about that time.")
	case e["until"] != nil:
		sentences = append(sentences, "Too many ended that way to keep whose they were, so it is unknown whether this user's was among them.")
	case e["handle"] == nil && cause != "restore":
		sentences = append(sentences, "This applies only if the user had a session there.")
	}
	e["title"], e["explanation"] = cmp.Or(text.title, cause), strings.Join(sentences, " ")
}

// sentences says in what ways an answer may lack sessions of its user.
func (c *coverage) sentences() []string {
	all := []string{}
	if c.isRestricted {
		all = append(all, "Your ACL user may not read all sessions, so it is unknown whether this user has or had others.")
	}
	if c.unreadable > 0 {
		all = append(all, fmt.Sprintf("Unreadable sessions may be this user's: the cluster has %d, and SESSION STATS shows under which prefix.", c.unreadable))
	}
	if c.doubt != "" && c.doubt != hiddenSessionsDoubt && len(c.gaps) == 0 { // a gap says more
		all = append(all, fmt.Sprintf("The user may have sessions that a revoke does not end, because %s.", c.doubt))
	}
	for _, prefix := range c.exempt {
		all = append(all, fmt.Sprintf("Sessions under the prefix %q are unprotected on purpose, so the user may be logged in there.", prefix))
	}
	all = append(all, c.gaps...)
	return append(all, c.notes...)
}

// none returns the sentences for an answer without live sessions, given the entries that the history shows for the user.
func (c *coverage) none(scope string, ended []object) string {
	const advice = " If you expect one, the policy USER may read another kind of id, which POLICY LIST shows."
	switch {
	case c.isRestricted:
		return fmt.Sprintf("Your ACL user sees no session of this user%s.", scope)
	case c.unreadable > 0 || c.doubt != "":
		return fmt.Sprintf("No session of this user was found%s.", scope)
	case slices.ContainsFunc(ended, func(e object) bool { return e["handle"] != nil }):
		return fmt.Sprintf("This user has no live session%s.", scope)
	case len(ended) > 0:
		return fmt.Sprintf("This user has no live session%s, and the history cannot tell whether there was one.", scope) + advice
	}
	return fmt.Sprintf("The cluster knows no session of this user%s.", scope) + advice
}

// scopeText returns the words that name the request's parameters prefix and db, each after a space.
func (r *request) scopeText() (text string) {
	if r.Form.Has("prefix") {
		text += fmt.Sprintf(" under the prefix %q", r.Form.Get("prefix"))
	}
	if r.Form.Has("db") {
		text += " in database " + r.Form.Get("db")
	}
	return text
}
