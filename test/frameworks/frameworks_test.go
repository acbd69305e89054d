//go:build long

package frameworks

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// frameworks are the applications in test/internal/frameworks. Each is written as users of its framework
// write theirs. POST / logs in a user. GET / counts the visit in the session, and shows the user
// and the count: "ada 7".
var frameworks = []struct {
	name string // of its section in docs/guide/frameworks.md, and in lower case of its directory
	run  string // starts it at 127.0.0.1:$PORT.
	tabs int    // of the browser that load the page at the same time
}{
	{"Express", "node app.js", 1},
	{"PHP", "PHP_CLI_SERVER_WORKERS=3 php -c php.ini -S 127.0.0.1:$PORT index.php", 3}, // it locks sessions
	{"Django", "django-admin runserver --noreload --pythonpath . --settings settings $PORT", 1},
	{"Rails", "rackup --host 127.0.0.1 --port $PORT", 1},
	{"Go", "./app", 1},
}

// Applications use an agent. Their users stay logged in, and no visit is lost, while one node after
// the other is killed and started again.
func TestFrameworks(t *testing.T) {
	t.Parallel()
	need.NodeModules(t, suite.ClientsDir())
	need.Programs(t, "django-admin", "rackup")
	need.Success(t, "php", "--ri", "redis")
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	port := func(i int) int { return c.Base + 4 + i } // between those of the nodes and of the agent
	for i, framework := range frameworks {
		suite.StartFramework(t, framework.name, framework.run, port(i), agent.Addr)
	}
	var visitors []*suite.Visitor
	for i, framework := range frameworks {
		visitors = append(visitors, suite.LogIn(t, framework.name, port(i)))
	}
	for i, v := range visitors {
		v.Stay(t, frameworks[i].tabs)
	}
	suite.KillNodesUnder(t, c, visitors)
}

// docs/guide/frameworks.md has lines for users to copy. The applications have the same lines, in the same
// order. So TestFrameworks shows that they work.
func TestFrameworkLines(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guide", "frameworks.md"))
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"Spring Boot"} // it runs in spring_test.go
	for _, framework := range frameworks {
		names = append(names, framework.name)
	}
	for _, name := range names {
		_, section, _ := strings.Cut(string(page), "\n## "+name+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		code := strings.Split(section, "\n```")
		if len(code) != 3 || !strings.Contains(strings.Replace(code[1], "\nspring.data.redis.port=", ":", 1), suite.AgentAddress) {
			t.Errorf("%s: the page must have one block of lines, with %s", name, suite.AgentAddress)
			continue
		}
		_, lines, _ := strings.Cut(code[1], "\n") // after the name of the language
		var application []string
		for _, text := range suite.FrameworkFiles(t, name) {
			application = append(application, strings.Split(text, "\n")...)
		}
		for line := range strings.SplitSeq(lines, "\n") {
			i := slices.IndexFunc(application, func(l string) bool { return strings.TrimSpace(l) == strings.TrimSpace(line) })
			if i < 0 {
				t.Errorf("%s: the application does not have this line of the page, or has it elsewhere: %s", name, line)
				break
			}
			application = application[i+1:]
		}
	}
}
