package resp

import (
	"strings"
	"testing"

	"holdfast/fsm"
)

// repeatedMessages says why each message of an agent may arrive twice, or after the agent has had its answer from another node.
var repeatedMessages = map[string]string{
	"it changes nothing in the cluster":                       "AWAIT CLIENTS HELP LISTEN OPEN PING PULSE READ READY RECEIVERS RESUME SETTLE TOUCH",
	"the nodes act only on what they measure then":            "TRIAL",
	"its requests or messages have ids":                       "WRITE PUBLISH",
	"the row of its command decides":                          "CALL",
	"it keeps a registration that exists, and others expire":  "REGISTER RENEW TICKET",
	"the agent never uses that secret again":                  "END",
	"it ends only the hold of the owner that it names":        "MIGRATION",
	"it is for CLIENT LIST only, and the node lets it expire": "REPORT",
}

// TestEveryCommandRunsOnce in test/sim checks that what a row says is true.
func TestEveryRowSaysHowItIsRetried(t *testing.T) {
	explained := map[string]bool{}
	for _, names := range repeatedMessages {
		for name := range strings.FieldsSeq(names) {
			explained[name] = true
		}
	}
	newTable().all(func(r *row) {
		switch {
		case r.run == nil: // the keyspace refuses a write outside the log
		case r.retry == 0:
			t.Errorf("%s does not say how an agent retries it", r.full)
		case (r.retry == withID) != (r.toRequest != nil):
			t.Errorf("%s needs both withID and toRequest, or neither", r.full)
		case r.retry == repeatable && r.Flags&(fsm.Write|fsm.MayReplicate) != 0:
			t.Errorf("%s writes, so it is not repeatable", r.full)
		case r.Container == "AGENT" && !explained[r.Name]:
			t.Errorf("%s is missing in repeatedMessages", r.full)
		}
	})
}
