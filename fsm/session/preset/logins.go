package preset

import (
	"fmt"

	"holdfast/fsm/session"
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
