//go:build long

package migrate

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func (s *stage) addGuests(n *harness.Node, name string, count int) {
	err := harness.Fill(n.Addr, count, func(i int) []string {
		return []string{"SET", fmt.Sprint("sess:", name, i), fmt.Sprintf(`{"pad":%q}`, strings.Repeat("x", 1000))}
	})
	if err != nil {
		s.Fatal(err)
	}
}

// A migration never meets a crawler's sessions or the policy ANONYMOUS, and copies either all keys or refuses to switch.
func TestMigrationNeedsRoomForEveryGuest(t *testing.T) {
	s := newSmallStage(t)
	old, node := s.dial(s.redis), s.dial(s.cluster.Nodes[0])
	s.addGuests(s.redis, "guest", 3000)
	old.says("SELECT 1", "OK", `SET sess:ann {"user":"ann"}`, "OK")

	node.says("CONFIG SET maxmemory 1mb", "OK", "POLICY SET sess: USER @json.user ANONYMOUS evict", "OK", `SET sess:bob {"user":"bob"}`, "OK")
	s.addGuests(s.cluster.Nodes[0], "crawler", 2000)
	s.migrate("start", "--force").fails("needs an empty one", "holdfast import redis")
	node.says("FLUSHALL", "OK")
	s.migrate("start", "--force").fails("POLICY DEL them")
	suite.MustDo(t, s.cluster.Nodes[0], "POLICY", "DEL", "sess:")

	s.migrate("start").fails("OBSTACLE  memory", "raise its maxmemory")
	s.migrate("start", "--force").fails("OOM", "those of guests too", "raise the maxmemory")
	s.migrate("switch", "--force").fails("the first copy is incomplete")
	node.says("POLICY SET sess: USER @json.user ANONYMOUS evict", "-this cluster a copy", "CONFIG SET maxmemory 8mb", "OK")
	s.migrate("start").succeeds("Copied 3001 keys")
	s.migrate("switch", "--force").succeeds("Switched")

	node.says("POLICY SET sess: USER @json.user ANONYMOUS unread", "OK", `SET sess:bob {"user":"bob"}`, "OK")
	s.addGuests(s.cluster.Nodes[0], "crawler", 10_000)
	if guests := suite.MustDo(t, s.cluster.Nodes[0], "KEYS", "sess:guest*").([]any); len(guests) != 3000 {
		t.Errorf("%d of 3000 migrated guests have outlived the crawler", len(guests))
	}
}
