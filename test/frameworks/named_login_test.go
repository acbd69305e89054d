package frameworks

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
)

// The operator's login is rarely among the sampled keys of a large store. A hash may have it in any field.
func TestNamedLoginIsSearched(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	command := []string{"MSET"}
	for i := range 3000 {
		command = append(command, fmt.Sprintf("sess:%032d", i), fmt.Sprintf(`{"cookie":{},"views":%d}`, i%10))
	}
	suite.MustDo(t, node, command...)
	apply := "sessions detect --apply --samples 5 --nodes " + node.Addr
	says(t, apply+" --user-id 7", false, "no session holds a named id")
	suite.MustDo(t, node, "SET", "sess:"+strings.Repeat("x", 32), `{"cookie":{},"piloto":7}`)
	says(t, apply+" --user-id 7", true, "Keys sampled: 5 of 3001")
	says(t, "sessions revoke 7 --http "+node.HTTP, true, "The coverage check has read 3001 of 3001 sessions")
	says(t, "status --http "+node.HTTP, true, "has read 3000 of 3000 sessions")

	key := "web-session:" + strings.Repeat("1a", 16)
	suite.MustDo(t, node, "HSET", key, "theme", "dark", "who", `{"key":4711}`)
	suite.MustDo(t, node, "EXPIRE", key, "3600")
	says(t, apply+" --user-id 4711 --prefix web-session:", true, "knows 1 session of 1 user")
	says(t, "sessions revoke 4711 --block 1s --http "+node.HTTP, true, "Sessions revoked: 1")
}
