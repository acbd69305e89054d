package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// get decodes the answer of a route.
func get(t *testing.T, n *harness.Node, user, route string, answer any) {
	t.Helper()
	status, body := call(t, n, user, "GET "+route)
	if err := json.Unmarshal([]byte(body), answer); err != nil || status != http.StatusOK {
		t.Fatalf("%s as %s: %d %s", route, user, status, body)
	}
}

// addUsers creates ACL users with the password "secret" from lines of a name and rules.
func addUsers(t *testing.T, n *harness.Node, lines ...string) {
	for _, line := range lines {
		suite.MustDo(t, n, strings.Fields("ACL SETUSER "+line+" on >secret")...)
	}
}

// One node's console shows the load that a user causes at another node, but not to a confined user.
func TestLoadByUser(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	addUsers(t, c.Nodes[0], "blog ~* +@all", "shop ~shop:* +info +scan|confined")
	conn := suite.DialNode(t, c.Nodes[1])
	wait.For(t, func() error {
		_, err := conn.Do("AUTH", "blog", "secret")
		return err
	})
	wait.For(t, func() error {
		if _, err := conn.Pipeline(slices.Repeat([][]string{{"SET", "page", strings.Repeat("x", 1000)}}, 200)...); err != nil {
			return err
		}
		var load struct {
			Users []struct {
				User                    string
				Commands, Input, Output float64
			}
		}
		get(t, c.Nodes[0], "default", "load", &load)
		if u := load.Users; len(u) == 0 || u[0].User != "blog" || u[0].Commands == 0 || u[0].Input < 500*u[0].Commands || u[0].Output == 0 {
			return fmt.Errorf("the load is %+v", u)
		}
		return nil
	})
	if status, body := call(t, c.Nodes[0], "shop", "GET load"); status != http.StatusOK || strings.Contains(body, "blog") {
		t.Errorf("a confined user gets %d %s", status, body)
	}
}

// The memory is attributed while it is nearly empty, and only for those who may list all keys.
func TestMemoryByPrefix(t *testing.T) {
	t.Parallel()
	n := startCluster(t).Nodes[0]
	id := strings.Repeat("aB", 16)
	suite.MustDo(t, n, "MSET", "blog:1", strings.Repeat("x", 90_000), id+":cart", strings.Repeat("x", 10_000))
	var memory struct {
		Used   int
		Shares []struct {
			Prefix string
			Bytes  int
		}
	}
	get(t, n, "default", "memory", &memory)
	if s := memory.Shares; len(s) < 2 || s[0].Prefix != "blog:" || s[0].Bytes < 90_000 || s[0].Bytes > memory.Used || s[1].Prefix != "" {
		t.Errorf("got %+v", memory)
	}
	addUsers(t, n, "confined ~shop:* +info +scan +scan|confined", "limited ~* +@all db=1", "monitor +info")
	for _, user := range []string{"confined", "limited", "monitor"} {
		if status, body := call(t, n, user, "GET memory"); status != http.StatusForbidden {
			t.Errorf("%s gets %d %s", user, status, body)
		}
	}
}
