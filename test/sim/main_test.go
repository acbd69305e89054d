package sim

import (
	"runtime/debug"
	"testing"

	"holdfast/test/kit/need"
)

// Short simulations make much garbage beside a small heap, so collecting it less often saves about a tenth of their processor
// time. Long ones keep the default, because their histories are large.
func TestMain(m *testing.M) {
	if !need.IsLong {
		debug.SetGCPercent(400)
	}
	m.Run()
}
