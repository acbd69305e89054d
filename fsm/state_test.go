package fsm

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"holdfast/fsm/internal/rdbenc"
)

// partChanges changes each field of state: by commands, which a rollback must undo, or else by an entry.
var partChanges = map[string]struct {
	commands []string // words are separated by |
	entry    []byte
	prepares int // so many of the commands change another part
}{
	"version":   {entry: Stamp(AppendCheck(nil, 1), Version3)},
	"index":     {entry: AppendCheck(nil, 1)},
	"clock":     {entry: AppendCheck(nil, 9000)},
	"setBack":   {entry: AppendClockCorrection(nil, 1)},
	"clusterID": {entry: AppendFormed(nil, 1, "cluster")},
	"dedup":     {entry: AppendRegistration(nil, 1, "n2", 1, 0)},
	"staged": {entry: entryOf(Version3, 5000, 2, Request{Multi: true, Calls: requestOf("GET|k").Calls, Stage: Stage{Number: 1}}),
		commands: []string{"CONFIG|SET|maxmemory|1000000"}, prepares: 1},
	"settings":   {commands: []string{"CONFIG|SET|maxmemory-policy|allkeys-lru"}},
	"watches":    {commands: []string{"WATCH|1|k"}},
	"waiters":    {commands: []string{"AWAIT|1|BLPOP|q|0"}},
	"scripts":    {commands: []string{"SCRIPT|LOAD|return 1", "SCRIPT|FLUSH"}},
	"users":      {commands: []string{"ACL|SETUSER|u|on", "ACL|DELUSER|u"}},
	"policyList": {commands: []string{"POLICY|SET|p|touch|1%", "POLICY|DEL|p"}},
	"sessions":   {commands: []string{"POLICY|SET|s|user|@text|fence|1m", "SET|s1|ann", "DEL|s1", "SET|s1|ann", "SESSION|REVOKE|USER|ann|BLOCK|1m", "SESSION|UNFENCE|USER|ann"}, prepares: 1},
	"jobs": {commands: []string{"POLICY|SET|s|user|@text", "EVAL|for i=0,5000 do redis.call('set','s'..i,'ann') end|0",
		"SESSION|REVOKE|JOB|0|USER|ann"}, prepares: 2},
	"scriptTime":  {entry: entryOf(Version9, 5000, 1, requestOf("EVAL|redis.call('time')|0"))},
	"slowScripts": {entry: entryOf(Version7, 5000, 1, requestOf("EVAL|for i=1,1e6 do end|0"))},
	"popped":      {entry: entryOf(Version9, 5000, 1, requestOf("LPOP|q")), commands: []string{"RPUSH|q|x"}, prepares: 1},
	"flushes":     {commands: []string{"SET|k|v", "FLUSHALL"}, prepares: 1},
	"functions":   {commands: []string{"FUNCTION|LOAD|#!lua name=l\nredis.register_function('f', function() end)", "FUNCTION|FLUSH"}},
}

func fileOf(t *testing.T, m *Machine) string {
	t.Helper()
	var file strings.Builder
	if _, err := m.Snapshot().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func restoredFrom(t *testing.T, m *Machine) *Machine {
	t.Helper()
	restored := New()
	if err := restored.Restore(strings.NewReader(fileOf(t, m))); err != nil {
		t.Fatal(err)
	}
	return restored
}

// Every field of state is in snapshots, whose bytes the nodes compare, survives a restore and a repair, and is rolled
// back with the command that has changed it.
func TestParts(t *testing.T) {
	fields := reflect.VisibleFields(reflect.TypeFor[state]())[1:] // without the keys
	if len(fields) != len(parts) {
		t.Fatalf("state has %d fields beside the keys, and parts has %d rows", len(fields), len(parts))
	}
	for i, field := range fields {
		t.Run(field.Name, func(t *testing.T) {
			change, ok := partChanges[field.Name]
			if !ok {
				t.Fatal("partChanges does not change it")
			}
			m := New()
			m.Apply(1, AppendRegistration(nil, 5000, "n1", 1, 0))
			text := func(frozen frozenPart) (all string) {
				frozen(func(suffix, value string) { all += suffix + value })
				return all
			}
			check := func(run func()) {
				frozen := parts[i].freeze(&m.state)
				before := text(frozen)
				run()
				if text(parts[i].freeze(&m.state)) == before || text(frozen) != before {
					t.Errorf("%s does not show the change, or has shown it after it was frozen", parts[i].aux)
				}
				want, repaired := fileOf(t, m), New()
				if fileOf(t, restoredFrom(t, m)) != want {
					t.Error("a restore loses it")
				}
				if repaired.Adopt(m); fileOf(t, repaired) != want {
					t.Error("a repair loses it")
				}
				m = repaired
			}
			for _, line := range change.commands[:change.prepares] {
				m.version = LatestVersion
				(&Tx{m: m}).run(Call{Args: bytes.Split([]byte(line), []byte("|"))})
			}
			if change.entry != nil {
				check(func() { m.Apply(2, change.entry) })
			}
			for _, line := range change.commands[change.prepares:] {
				m = restoredFrom(t, m)
				args := bytes.Split([]byte(line), []byte("|"))
				cmd, _ := Lookup(args)
				before, doomed := fileOf(t, m), *cmd
				doomed.Run = func(tx *Tx, args [][]byte) (Reply, error) { cmd.Run(tx, args); panic(refusal{ErrSyntax}) }
				if (&Tx{m: m, incarnation: 1, command: cmd, limited: true}).handle(&doomed, args); fileOf(t, m) != before {
					t.Errorf("a rollback of %q leaves it changed", line)
				}
				check(func() { (&Tx{m: m, incarnation: 1, command: cmd, limited: true}).handle(cmd, args) })
			}
		})
	}
}

// A field of Machine outside state is in no snapshot. This list makes adding one a decision.
func TestMachineHasNoOtherState(t *testing.T) {
	const local = " OnPanic OnScript ReceivedHere OnChange mu state programs libraries scriptsV1 readingScript requestLimits migration lookupCommand rollback wantedEvents events servedNow " +
		"tracksChanges changes authors author allChanged changesByStore undo epoch results scratch limits memory evictable evicted sessionEvictions reads expired expiredFields reapsCut work " +
		"hits misses touched panics progress sample readingView reaping keysDropped historyLimits "
	for field := range reflect.TypeFor[Machine]().Fields() {
		if !strings.Contains(local, " "+field.Name+" ") {
			t.Errorf("Machine.%s: move it to state if commands depend on it, or list it here", field.Name)
		}
	}
}

func TestSnapshotOfLaterRelease(t *testing.T) {
	for name, refused := range map[string]bool{"holdfast-fences": true, "holdfast-users": true, "holdfast-version": true, "aof-base": false} {
		var file bytes.Buffer
		New().Snapshot().write(&file, false, func(w *rdbenc.Writer) { w.Aux(name, "200") })
		restore, check := New().Restore(bytes.NewReader(file.Bytes())), CheckSnapshot(&file)
		if errors.Is(restore, ErrUnsupported) != refused || (restore != nil) != refused || (check != nil) != refused {
			t.Errorf("%s: Restore returns %v, and CheckSnapshot %v", name, restore, check)
		}
	}
}
