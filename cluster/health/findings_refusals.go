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
	case r.Command == "flushdb":
		return summary, "Do not grant it for a database that has sessions or another application's keys. Clear a cache by prefix, " +
			"or give it a database of its own, as docs/guide/frameworks.md does for Laravel."
	case r.Reason == "database":
		return summary + " in a database", "ACL LOG there names the database. Correct the client's database number."
	case r.Reason == "channel" && r.Command == "psubscribe":
		return summary + " on a channel", "ACL LOG there names the pattern. The user needs a rule with exactly that pattern, which is " +
			"safe only if it begins with the application's prefix."
	case r.Reason != "command":
		return summary + " on a " + r.Reason, "ACL LOG there names the " + r.Reason + ". Set the client's prefix to one that the user's " +
			"rules allow. A wider pattern could let it reach other applications' " + r.Reason + "s."
	case r.Command == "config|get":
		return summary, "Do not grant it, because it reads passwords. The rule +info|parameters allows it for the other parameters."
	case r.Command == "client|list":
		return summary, "Do not grant it to an application, because it shows everybody's connections. The rule +info|own-clients " +
			"allows it for the user's own."
	case r.Exposes && (r.Command == "scan" || r.Command == "keys"):
		return summary, "Do not grant it, because it would show other applications' session ids. An application can list its own keys " +
			"when you name it again in holdfast init --application, once the upgrade is finished."
	case r.Exposes:
		return summary, "Do not grant it, because key patterns do not restrict it, so it would reach other applications' data. Remove the call."
	case slices.Contains([]string{"flushall", "swapdb", "session|revokeall"}, r.Command):
		return summary, "Do not grant it to an application, because it can log everybody out. Remove the call."
	case r.Admin:
		return summary, "Do not grant it to an application, because it is administrative. Remove the call, or make it as an operator."
	}
	return summary, "If the user needs it, " + grant
}
