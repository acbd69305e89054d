//go:build long

package e2e

import (
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// The handshake leads from every Sentinel port to a master, while each node in turn is dead.
func TestStackExchangeHandshake(t *testing.T) {
	t.Parallel()
	for mode, masterType := range map[string]string{"no": "standalone", "emulated": "cluster"} {
		t.Run(mode, func(t *testing.T) {
			layout := portLayout{"no", "no", true}
			s := layOut(t, mode, layout, layout, layout)
			must(t, s.Start())
			suite.MustDo(t, s.Nodes[0], strings.Fields("ACL SETUSER shop on >word ~* &* +@all -@dangerous +info +role")...)
			s.addAgent(t, mode)
			for _, dead := range s.Nodes {
				must(t, dead.Kill())
				for _, e := range s.entrances {
					if !e.sentinel || e.server == dead {
						continue
					}
					for _, opening := range [][]string{{"AUTH shop word"}, {"AUTH shop word", "HELLO 3"}} {
						wait.For(t, func() error { return dotnetClient{opening: opening}.writeThrough(e.address, masterType) })
					}
				}
				must(t, s.Start())
			}
		})
	}
}
