package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	refusalTime        = time.Hour
	minRefusals        = 3 // denials of one command within refusalTime, summed over all nodes, that cause a finding
	maxRefusalFindings = 8
)

// checkRefusals reports commands that are repeatedly denied to an ACL user. It only warns, because one client's mistake
// is no fault of the cluster.
func (e *examination) checkRefusals() {
	const see = " See docs/operate/security.md#refused-commands."
	nodes := map[string][]string{} // summary of a finding -> node ids, one element for each denial
	remedies := map[string]string{}
	for _, m := range e.Members {
		for _, r := range m.Refusals {
			summary, remedy := r.words()
			remedies[summary] = remedy
			for _, age := range r.Ages {
				if age < refusalTime {
					nodes[summary] = append(nodes[summary], m.ID)
				}
			}
		}
	}
	maps.DeleteFunc(nodes, func(_ string, ids []string) bool { return len(ids) < minRefusals })
	for i, summary := range slices.Sorted(maps.Keys(nodes)) {
		if i == maxRefusalFindings {
			e.warn(CommandsRefused, "", "Run ACL LOG at each node.", "Further refused commands are not shown: %d.", len(nodes)-i)
			return
		}
		ids := strings.Join(slices.Compact(nodes[summary]), ", ")
		e.warn(CommandsRefused, "", remedies[summary]+see, "%s repeatedly in the last hour, at %s.", summary, ids)
	}
}

// words returns the texts of the finding about a denied command: the beginning of its summary, and its remedy.
func (r Refusal) words() (summary, remedy string) {
	command := strings.ToUpper(strings.ReplaceAll(r.Command, "|", " "))
	summary = fmt.Sprintf("The ACL user %q was refused %s", r.User, command)
	grant := fmt.Sprintf("run ACL SETUSER %q %q, and add that rule to the ACL file, or ACL LOAD will undo it.", r.User, "+"+r.Command)
	switch {
	case r.Reason != "command":
		return summary + " on a " + r.Reason, "ACL LOG there names the " + r.Reason + ". Correct the client, or give the user a pattern for it."
	case r.Command == "config|get":
		return summary, "Do not grant it, because it reads passwords. Turn the call off, as docs/guide/frameworks.md does for Spring."
	case r.Command == "flushdb":
		return summary, "It deletes a database's sessions too, and a grant covers every database. Clear a cache by prefix, " +
			"as docs/guide/frameworks.md does. Only if the cache has a database of its own, " + grant
	case slices.Contains([]string{"flushall", "swapdb", "session|revokeall"}, r.Command):
		return summary, "Do not grant it to an application, because it can log everybody out. Remove the call."
	case r.Admin:
		return summary, "Do not grant it to an application, because it is administrative. Remove the call, or make it as an operator."
	}
	return summary, "If the user needs it, " + grant
}
