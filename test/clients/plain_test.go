//go:build long

package clients

import (
	"testing"
)

// A client that is given one address works at every node that emulates a cluster, although two call themselves replicas, and at
// such an agent.
func TestPlainClients(t *testing.T) {
	all := libraries(t, "plain")
	s := atNodes(t, emulated...).withAgent(t, emulated...)
	for _, server := range append(s.Others(), s.agent) {
		for _, l := range all {
			t.Run(l.name+" at "+server.Name, func(t *testing.T) {
				if _, err := checkedIncrement(l.connect(t, "plain", server.Addr))(l.name); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
