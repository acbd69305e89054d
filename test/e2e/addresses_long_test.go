//go:build long

package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// A node of release 0.2.0 does not tell its ports. The others name it to each kind of client, but never as a Sentinel port.
func TestNamedServersOfLastRelease(t *testing.T) {
	for _, mode := range []string{"no", "emulated"} {
		t.Run(mode, func(t *testing.T) {
			layout := portLayout{"separate", "no", true}
			s := layOut(t, mode, portLayout{"separate", "no", false}, layout, layout)
			old := s.Nodes[0]
			old.SetBinary(suite.Release(t, harness.Format4Release))
			must(t, s.Start())
			for _, e := range s.entrances {
				if e.server != old {
					s.waitAccurate(t, e)
				}
			}
		})
	}
}
