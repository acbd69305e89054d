package infotext

import (
	"maps"
	"testing"
)

func TestFields(t *testing.T) {
	const text = "run_id:7\r\n\r\n# Raft\r\nleader:[::1]:6379\r\nempty:\nid:n1"
	want := map[string]string{"run_id": "7", "leader": "[::1]:6379", "empty": "", "id": "n1"}
	if got := Fields(text); !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, name := range []string{"run_id", "leader", "id", "run", "# Raft"} {
		if got := Field(text, name); got != want[name] {
			t.Errorf("%s: got %q, want %q", name, got, want[name])
		}
	}
}
