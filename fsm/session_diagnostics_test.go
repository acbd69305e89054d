package fsm

import "testing"

// Version 3 counts nothing, and an empty reply would say that there is no policy.
func TestDiagnosticsNeedVersion4(t *testing.T) {
	for v, refused := range map[Version]bool{Version3: true, Version4: false} {
		m := newVersioned(v)
		m.do("POLICY|SET|sess:|USER|@text")
		for _, line := range []string{"SESSION|STATS", "SESSION|DROPPED"} {
			replies, _ := m.Read(m.now, 1, requestOf(line).Calls)
			if replies[0].IsError() != refused {
				t.Errorf("%s at version %d: %q", line, v, replies[0])
			}
		}
	}
}
