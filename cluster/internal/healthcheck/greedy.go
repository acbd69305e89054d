package healthcheck

import (
	"context"
	"encoding/json"

	"holdfast/cluster/health"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/rpc"
)

// Greedy asks the members for their recent load, and returns the ACL user that causes most of it, if there is one. A node
// cannot tell that alone, because it applies the writes of all other nodes' clients.
func (c *Checker) Greedy() health.Greedy {
	ctx, cancel := context.WithTimeout(c.Ctx, c.DeliveryTimeout())
	defer cancel()
	loads := []health.Load{c.healthReport().Load}
	for _, answer := range bus.CallAll(ctx, c.Peers.Links(c.Group.MemberIDs()), rpc.HealthReport, nil) {
		var report struct{ Load health.Load }
		json.Unmarshal(answer, &report) // errors are ignored: the member then counts as idle
		loads = append(loads, report.Load)
	}
	return health.FindGreedy(loads)
}
