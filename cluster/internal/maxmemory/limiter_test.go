package maxmemory

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/parttest"
	"holdfast/fsm"
)

const gb = 1 << 30

// keysBytes is what the keys may take of some memory that belongs to one node.
func keysBytes(memory int64) int64 { return forKeys(bus.Memory{Bytes: memory}, nil) }

func TestMemoryForKeys(t *testing.T) {
	third := keysBytes(4 * gb)
	for _, test := range []struct {
		name  string
		nodes []bus.Memory
		want  int64
	}{
		{"three machines", []bus.Memory{{Bytes: 8 * gb, Host: "a"}, {Bytes: 4 * gb, Host: "b"}, {Bytes: 8 * gb, Host: "c"}}, third},
		{"one machine for all", []bus.Memory{{Bytes: 12 * gb, Host: "a"}, {Bytes: 12 * gb, Host: "a"}, {Bytes: 12 * gb, Host: "a"}}, third},
		{"one machine for two", []bus.Memory{{Bytes: 8 * gb, Host: "a"}, {Bytes: 8 * gb, Host: "a"}, {Bytes: 8 * gb, Host: "b"}}, third},
		{"set by the operator", []bus.Memory{{Bytes: 8 * gb, Host: "a"}, {Bytes: 8 * gb, Host: "b", Keys: 100 << 20}, {Bytes: 8 * gb, Host: "c"}}, 100 << 20},
		{"hardly any", []bus.Memory{{Bytes: 32 << 20, Host: "a"}}, minKeysBytes},
		{"not known on one node", []bus.Memory{{Bytes: 8 * gb, Host: "a"}, {}}, keysBytes(8 * gb)},
		{"not known", []bus.Memory{{}}, 0},
	} {
		var members []bus.Hello
		for i, m := range test.nodes {
			members = append(members, bus.Hello{NodeID: fmt.Sprint("n", i+1), Version: bus.Version, Memory: m})
		}
		if got, _ := nextMemoryLimit(0, members); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

func TestNextMemoryLimit(t *testing.T) {
	small := bus.Hello{NodeID: "n1", Version: bus.Version, Memory: bus.Memory{Bytes: gb, Host: "a"}}
	large := bus.Hello{NodeID: "n2", Version: bus.Version, Memory: bus.Memory{Bytes: 2 * gb, Host: "b"}}
	set := bus.Hello{NodeID: "n3", Version: bus.Version, Memory: bus.Memory{Bytes: 2 * gb, Host: "c", Keys: 1 << 20}}
	unseen := bus.Hello{}
	least := keysBytes(gb)
	for _, test := range []struct {
		name          string
		present, want int64
		members       []bus.Hello
	}{
		{"first", 0, least, []bus.Hello{small, large}},
		{"the same", least, least, []bus.Hello{small, large}},
		{"a little more", least - least/30, least - least/30, []bus.Hello{small, large}},
		{"a little less", least + 1, least, []bus.Hello{small, large}},
		{"much more", least / 2, least, []bus.Hello{small, large}},
		{"set by the operator, a little more", 1<<20 - 1, 1 << 20, []bus.Hello{small, set}},
		{"an unseen member may have less", least / 2, least / 2, []bus.Hello{small, unseen}},
		{"less, whatever an unseen member has", 2 * least, least, []bus.Hello{small, unseen}},
		{"an unseen member may be of an older version", 0, 0, []bus.Hello{small, unseen}},
	} {
		if got, _ := nextMemoryLimit(test.present, test.members); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

func TestMemoryWarnings(t *testing.T) {
	var logged strings.Builder
	log := slog.New(slog.NewTextHandler(&logged, nil))
	var w memoryWarnings
	for _, step := range []struct {
		used int64
		want string
	}{{79, ""}, {80, "WARN"}, {78, ""}, {85, ""}, {100, "ERROR"}, {96, ""}, {101, ""}, {94, ""}, {100, "ERROR"}, {74, ""}, {100, "WARN ERROR"}} {
		logged.Reset()
		w.check(log, fsm.Memory{Used: step.used, Limit: 100, Policy: "noeviction"})
		var got []string
		for _, level := range []string{"WARN", "ERROR"} {
			if strings.Contains(logged.String(), "level="+level) {
				got = append(got, level)
			}
		}
		if strings.Join(got, " ") != step.want {
			t.Errorf("%d%%: logged %v, want %q", step.used, got, step.want)
		}
	}
	logged.Reset()
	w = memoryWarnings{high: true}
	w.check(log, fsm.Memory{Used: 100, Limit: 100, Policy: "allkeys-lru"})
	w.check(log, fsm.Memory{Used: 100})
	if logged.Len() > 0 {
		t.Errorf("although nothing is refused: %s", &logged)
	}
}

type refusingWriter struct{}

func (refusingWriter) WriteCommand(context.Context, fsm.Call) (fsm.Reply, error) {
	return fsm.Reply("-ERR no\r\n"), nil
}

// The keyspace can refuse the setting, as it refuses every request of a process that another one has replaced.
func TestRefusedMemoryLimit(t *testing.T) {
	parttest.Run(t, 1, func(t *testing.T, rig *parttest.Rig) {
		l := New(Deps{Env: rig.Env, Versions: rig.Versions, Machine: rig.Machine, Writer: refusingWriter{}})
		if err := l.setMemoryLimit([]bus.Hello{{NodeID: "n1", Memory: bus.Memory{Bytes: gb}}}); err == nil {
			t.Error("no error")
		}
	})
}
