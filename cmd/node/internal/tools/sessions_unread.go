package tools

import (
	"fmt"
	"io"

	"holdfast/cmd/node/transfer"
	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

// adviseUnread prints what works for sessions in which no path finds the user: SESSION SETUSER, and a fence that drops
// every write to a deleted key. f may have only its Prefix.
func adviseUnread(w io.Writer, f preset.Finding, sampled transfer.Sampled) {
	const setUser = "A revoke finds only the sessions for which the application has sent SESSION SETUSER, so send that after each login: " +
		"see docs/reference/sessions.md#session-setuser."
	rule := session.Compile(sampled.Policies).Of(f.Prefix)
	shape := preset.ShapeOfIDs(f.Prefix, sampled.Samples)
	command := []string{"POLICY", "SET", f.Prefix, "SHAPE", shape}
	switch {
	case rule != nil && rule.User != "":
		fmt.Fprintln(w, "The policy in force does not find their users.", setUser)
	case rule != nil && rule.Shape.String() != "":
		fmt.Fprintln(w, "The policy in force does not read them.", setUser)
	case shape == "" || f.Prefix == "":
		fmt.Fprintln(w, "The keys do not tell sessions from other data. Give the sessions a prefix of their own, and run this again with --prefix.")
	case f.Preset.MarksLogins:
		fmt.Fprintf(w, "This framework reuses the ids of deleted sessions, so a fence would drop logins, and a late write can undo a logout. "+
			"%s First paste into redis-cli:\n\n    %s\n", setUser, cliLine(command))
	default:
		fmt.Fprintf(w, "This fence keeps a late write from recreating a deleted session. Use it only if all keys with this SHAPE are sessions, "+
			"and if the application replaces a session id that the store does not know. Otherwise it drops writes or logins for 10 minutes:"+
			"\n\n    %s\n\n%s\n",
			cliLine(append(command, "FENCE", "10m,all")), setUser)
	}
}
