package resp

import (
	"strings"
	"testing"

	"holdfast/test/kit/golden"
)

const parametersIntro = "These tables say what `CONFIG SET` does with each parameter of redis.conf (Redis 7.4). A change applies to the whole cluster and survives\n" +
	"restarts, so `CONFIG REWRITE` is a no-op. The pairs of one `CONFIG SET` are applied atomically. Aliases are in brackets.\n"

func TestParametersPage(t *testing.T) {
	const (
		supported = "### Supported parameters\n\nThese work as in Redis, except that `CONFIG GET maxmemory` shows only what `CONFIG SET` has set, and\n" +
			"otherwise 0. `INFO memory` shows the [limit in force](../operate/sizing.md#how-the-cluster-sets-maxmemory), which also\n" +
			"follows `--maxmemory` and the nodes' memory. `CONFIG GET requirepass` shows the password's hash.\n\n" +
			"A value from `CONFIG SET` overrides a node's flag for the same limit, such as `--max-clients`, and the status then warns of that flag. If you change the\n" +
			"flag, its node commits the new value for the whole cluster at its next start, as it does for [`requirepass`](../operate/security.md#the-setting-requirepass). Only\n" +
			"`--maxmemory` waits for `CONFIG SET maxmemory 0`, because it could exceed the memory of the other nodes.\n"
		ignored  = "### Ignored parameters\n\nThe value is stored and shown, but has no effect.\n"
		constant = "### Fixed parameters\n\nAny value but the current one is refused.\n"
		refused  = "### Immutable parameters\n\nRedis refuses to change these too.\n"
	)
	sections := map[parameterKind]string{replicated: supported, agreed: supported, unused: ignored, fixed: constant,
		immutable: refused, protected: refused}
	aliases := map[string]string{}
	for _, name := range parameterNames {
		if p := findParameter(name); p.name != name {
			aliases[p.name] += " (" + name + ")"
		}
	}
	page := parametersIntro
	for _, section := range []string{supported, ignored, constant, refused} {
		var notes []string
		names := map[string][]string{}
		for _, name := range parameterNames {
			p := findParameter(name)
			if sections[p.kind] == "" {
				t.Fatalf("the page has no section for the kind of %s", name)
			}
			if p.name != name || sections[p.kind] != section {
				continue
			}
			if names[p.note] == nil {
				notes = append(notes, p.note)
			}
			names[p.note] = append(names[p.note], name+aliases[name])
		}
		page += "\n" + section + golden.Header("Parameters", "Note")
		for _, note := range notes {
			page += golden.Row(strings.Join(names[note], ", "), note)
		}
	}
	golden.Reference(t, "commands.md", page)
}
