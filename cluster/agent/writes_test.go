package agent

import (
	"testing"
	"time"
)

// A write that comes late in a failing registration has its own timeout.
func TestLateWriteOutlivesRegistration(t *testing.T) {
	inWorlds(t, func(t *testing.T, w *world) {
		a := w.open(t, "a:1")
		go a.writeCommand(t.Context(), command("INCR first"))
		time.Sleep(a.config.Timeout - time.Second)
		time.AfterFunc(5*time.Second, func() { w.start(&process{cluster: "c"}, "a:1") })
		if _, err := a.writeCommand(t.Context(), command("INCR late")); err != nil {
			t.Error(err)
		}
	})
}
