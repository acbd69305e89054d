package frameworks

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// fillWith stores keys of about 1 kB, whose names are the prefix and a number from first on, until one gets OOM.
func fillWith(t *testing.T, node *harness.Node, prefix string, first int, entries string) {
	conn := suite.DialNode(t, node)
	for i := first; i < first+5000; i += 100 {
		pairs := []string{"MSET"}
		for j := range 100 {
			pairs = append(pairs, fmt.Sprintf("%s%032d", prefix, i+j), "{"+entries+`"data":"`+strings.Repeat("x", 900)+`"}`)
		}
		if reply, err := conn.Do(pairs...); strings.Contains(fmt.Sprint(reply, err), "OOM") {
			return
		}
	}
	t.Fatal("memory never became full")
}

// Following what status advises at the limit lets users log in again, and logs nobody out.
func TestAdviceAtMemoryLimit(t *testing.T) {
	t.Parallel()
	node := suite.Start(t).Nodes[0]
	const cookie = `"cookie":{"originalMaxAge":null},`
	advice := func(want ...string) string {
		t.Helper()
		var out []byte
		wait.For(t, func() error {
			out, _ = exec.Command(suite.Binary, "status", "--http", node.HTTP).CombinedOutput()
			out = []byte(strings.Join(strings.Fields(string(out)), " "))
			for _, text := range want {
				if !strings.Contains(string(out), text) {
					return fmt.Errorf("%q is missing in %s", text, out)
				}
			}
			return nil
		})
		return string(out)
	}
	logins := 0
	logIn := func() {
		t.Helper()
		logins++
		suite.MustDo(t, node, "SET", fmt.Sprintf("sess:%032d", 100_000+logins), "{"+cookie+`"uid":7}`)
		if got := fmt.Sprint(suite.MustDo(t, node, "SESSION", "COUNT", "7")); got != fmt.Sprint(logins) {
			t.Fatalf("%s of %d sessions are left", got, logins)
		}
	}
	suite.MustDo(t, node, "CONFIG", "SET", "maxmemory", "2000000")
	suite.MustDo(t, node, "POLICY", "SET", "sess:", "USER", "@json.uid", "FENCE", "10m", "MARK", "logout", "SHAPE", "[0-9]{32}")
	logIn()
	fillWith(t, node, "sess:", 0, cookie)
	advice(`anonymous sessions under "sess:"`, "holdfast sessions detect --apply")
	says(t, "sessions detect --apply --samples 3 --nodes "+node.Addr, true, "raise --samples") // a sample without the user
	says(t, "sessions detect --apply --samples 9999 --nodes "+node.Addr, true, "Set: POLICY SET sess: ANONYMOUS evict")
	logIn()
	advice("Anonymous sessions were evicted")

	suite.MustDo(t, node, "CONFIG", "SET", "maxmemory", "4000000")
	fillWith(t, node, "cache:", 0, "")
	commands := regexp.MustCompile(`run (POLICY SET .*), and then (CONFIG SET [^.]*)\.`).FindStringSubmatch(advice(`keys under "cache:"`, "EVICT never"))
	for _, line := range commands[1:] {
		suite.MustDo(t, node, strings.Fields(strings.ReplaceAll(line, `"`, ""))...)
	}
	for i := range 10 {
		suite.MustDo(t, node, "SET", fmt.Sprint("cache:large", i), strings.Repeat("x", 200_000))
	}
	logIn()
}
