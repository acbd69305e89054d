package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/need"
	"holdfast/test/kit/random"
)

// Every command with keys answers for sessions whose revoke is still running as it does after an atomic revoke.
func TestEveryCommandSeesRevoke(t *testing.T) {
	t.Parallel()
	sessions := need.Count(6000, 20_000)
	fill := []string{"EVAL", "for i=1,ARGV[1] do redis.call('set','s'..i,'ann') end", "0", fmt.Sprint(sessions)}
	stepped, atOnce := newSessionMachine(t, "POLICY SET s USER @text"), newSessionMachine(t, "POLICY SET s USER @text")
	stepped.Run(0, fill)
	atOnce.Run(0, fill)
	stepped.want("SESSION REVOKEALL JOB 0", "+JOB 1")
	atOnce.want("SESSION REVOKEALL", fmt.Sprint(":", sessions))

	// SESSION EXPLAIN shows the fence, which a session gets when its key is removed.
	source := random.New(need.Seed(t), "session|explain")
	for used := 0; used < sessions-100; {
		args := source.Command()
		line := callOf(0, args...).Calls[0].Args
		cmd, err := fsm.Lookup(line)
		if err != nil || !cmd.Accepts(len(line)) {
			continue
		}
		before := used
		cmd.KeysIn(line, func(key []byte, _ fsm.KeyRange) {
			for i := range line {
				if len(key) > 0 && len(line[i]) > 0 && &line[i][0] == &key[0] {
					used++
					args[i] = fmt.Sprint("s", used)
				}
			}
		})
		if used == before {
			continue
		}
		run := func(m *sessionMachine) fsm.Reply {
			if cmd.MayWait(line) {
				return m.Write(callOf(0, args...)) // waiting would let the job run
			}
			return m.Run(0, args)
		}
		if got, want := run(stepped), run(atOnce); string(got) != string(want) {
			t.Fatalf("%s: got %q, want %q", strings.Join(args, " "), got, want)
		}
	}
	if !stepped.HasBacklog() {
		t.Fatal("the job has ended too early")
	}
	stepped.pass(1)
	atOnce.pass(1)
	if stepped.Snapshot().Digest() != atOnce.Snapshot().Digest() {
		t.Error("the keys differ")
	}
	stepped.want("SESSION REVOKEALL JOB 1", fmt.Sprint(":", sessions))
}
