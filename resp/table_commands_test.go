package resp

import (
	"slices"
	"strings"
	"testing"
)

func TestCommandListIncludesSubcommands(t *testing.T) {
	_, ours := serve(t, DefaultConfig(), newMemoryStore())
	for server, address := range map[string]string{"Holdfast": ours, "Redis": startRedis(t)} {
		c := dial(t, address)
		all := slices.Sorted(strings.FieldsSeq(c.do("COMMAND", "LIST")))
		matching := slices.Sorted(strings.FieldsSeq(c.do("COMMAND", "LIST", "FILTERBY", "PATTERN", "*")))
		if !slices.Contains(all, "client|list") || !slices.Equal(all, matching) {
			t.Errorf("%s lists %d words without a filter and %d for the pattern *, want the same with client|list", server, len(all), len(matching))
		}
	}
}
