package console

import (
	"slices"
	"time"

	"holdfast/cmd/node/internal/bugreport"
)

// collectDebug answers holdfast debug with the bug reports of all nodes that this one reaches, by node id, and with the
// members that have sent none. The repeatable parameter "have" names the nodes whose reports the caller has. If this node
// is one of them, it has been asked through another node already, and collects nothing.
func collectDebug(r *request) (any, error) {
	if err := r.may("debug"); err != nil {
		return nil, err
	}
	node := r.console.Node
	reports, missing := map[string][]byte{}, map[string]string{}
	if slices.Contains(r.Form["have"], node.Membership().NodeID) {
		return object{"reports": reports, "missing": missing}, nil
	}
	reports = poll[[]byte](r.console, pollDebug, nil, bugreport.Timeout+4*time.Second)
	for _, m := range node.Membership().Members {
		switch {
		case reports[m.ID] != nil:
		case m.Reachable:
			missing[m.ID] = "silent"
		default:
			missing[m.ID] = "down"
		}
	}
	return object{"reports": reports, "missing": missing}, nil
}
