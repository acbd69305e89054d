package fsm

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"holdfast/test/kit/need"
)

// randomLine returns a command line for the key s, with some of the options.
func randomLine(dice *rand.Rand, name string, options []string) string {
	line := name + "|s"
	for range dice.IntN(4) {
		line += "|" + options[dice.IntN(len(options))]
	}
	return line
}

// Whichever command line in the log shows its client the value of a session ends the probation, unless it is a read under NO-TOUCH,
// or a tool's.
func TestShownSessionLeavesProbation(t *testing.T) {
	t.Parallel()
	dice, m := rand.New(rand.NewPCG(need.Seed(t), 0)), newVersioned(LatestVersion)
	shown, ofTools := map[string]bool{}, []string{"DUMP", "GETRANGE", "SUBSTR", "HSCAN", "HRANDFIELD", "LCS"}
	for _, kind := range []struct{ policy, create string }{{"user|@json.u", `SET|s|{"f":"secret"}`}, {"field|u", "HSET|s|f|secret"}} {
		m.do("POLICY|DEL|s;POLICY|SET|s|probation|1h|" + kind.policy)
		for _, cmd := range Commands() {
			if cmd.Keys.First != 1 || cmd.Flags&NoTouch != 0 || !slices.Contains([]string{"string", "hash", "generic"}, cmd.Group) {
				continue
			}
			options := append(regexp.MustCompile(`[A-Z]{2,}`).FindAllString(cmd.Syntax, -1), "{}", "f", "0", "99", "FIELDS|1|f")
			for range 100 + 8*len(cmd.Syntax) {
				r := requestOf(randomLine(dice, cmd.Name, options))
				if !cmd.Accepts(len(r.Calls[0].Args)) {
					continue
				}
				m.do("DEL|s;" + kind.create)
				r.NoTouch = dice.IntN(2) == 0
				index := m.Index() + 1
				if reply := m.Apply(index, entryOf(m.v, m.now, index, r))[0].Reply; !bytes.Contains(reply, []byte("secret")) {
					continue
				}
				shown[cmd.Name] = true
				stays, want := m.do("TTL|s") == ":3600", r.NoTouch && cmd.Flags&ReadOnly != 0 || slices.Contains(ofTools, cmd.Name) || cmd.lists(r.Calls[0].Args)
				if stays != want {
					t.Fatalf("%q with NO-TOUCH %v: on probation %v, want %v", r.Calls[0].Args, r.NoTouch, stays, want)
				}
			}
		}
	}
	if !shown["GET"] || !shown["SET"] || !shown["HGETEX"] {
		t.Errorf("only these commands have shown a value: %v", shown)
	}
}

func TestStagedReadsKeepNoTouch(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("CONFIG|SET|maxmemory|1000000;POLICY|SET|s|user|@json.u|probation|1h;SET|s|{}")
	m.step(0, "GET|s", func(r *Request) { r.NoTouch = true })
	m.Machine = restoredFrom(t, m.Machine)
	if got := m.step(1, "") + m.do("TTL|s"); got != "*1 $2 {}:3600" {
		t.Errorf("got %q", got)
	}
}

// A new command of Holdfast's own must say whether session rules follow it.
func TestOwnCommandsDeclareTheirUse(t *testing.T) {
	for _, container := range Commands() {
		for _, cmd := range append([]Command{container}, container.Subcommands...) {
			if cmd.Since == notInRedis && cmd.Keys != (KeySpec{}) && cmd.use == 0 {
				t.Errorf("%s lacks the column use", cmd.FullName())
			}
		}
	}
}
