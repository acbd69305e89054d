package resp

import (
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm"
)

// A command that overlaps with others is dropped without a reply if its client disconnects, and would then have no line.
func TestAuditedCommandsDoNotOverlap(t *testing.T) {
	table := newTable()
	for name := range auditRules {
		if r := table.byFullName([]byte(name)); r == nil || (&batch{rows: []*row{r}}).mayChain() {
			t.Errorf("%s is unknown, or may overlap with other commands", name)
		}
	}
}

// No line of any length makes a rule panic, whatever its outcome.
func TestAuditRulesTakeAnyArguments(t *testing.T) {
	words := []string{"", "JOB", "0", "USER", "(", "~", ">", "requirepass", "\xff\n", strings.Repeat("x", 2*maxDetailBytes)}
	replies := []fsm.Reply{nil, fsm.OK, fsm.Int(0), fsm.Status("JOB 7"), errorReply(errUnfinished)}
	dice, table := rand.New(rand.NewPCG(1, 2)), newTable()
	for name := range auditRules {
		for range 200 {
			var call fsm.Call
			for word := range strings.SplitSeq(name, "|") {
				call.Args = append(call.Args, []byte(word))
			}
			for range dice.IntN(6) {
				call.Args = append(call.Args, []byte(words[dice.IntN(len(words))]))
			}
			a := action{row: table.byFullName([]byte(name)), call: call, reply: replies[dice.IntN(len(replies))]}
			e, _ := a.event()
			for _, detail := range e.Details {
				if len(detail.Value.String()) > maxDetailBytes+100 {
					t.Errorf("%s: the detail %s has %d bytes", name, detail.Key, len(detail.Value.String()))
				}
			}
		}
	}
}

// Whatever an agent reports stays one word, so it cannot pose as the agent's address in a script's request.
func TestReportedAddressIsPlain(t *testing.T) {
	got := scriptOrigin("app", plainAddress("1.1.1.1:1"+viaAgent+"2.2.2.2:2\n\xff")+viaAgent+"3.3.3.3:3")
	if want := (origin{"app", "1.1.1.1:1?via?2.2.2.2:2??", "3.3.3.3:3"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
