package lint

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// Every alert has a remedy and a unit test, and uses only metrics that exist. So does the dashboard.
func TestAlertsAndDashboard(t *testing.T) {
	root := os.DirFS(harness.Root())
	read := func(file string) string {
		text, err := fs.ReadFile(root, file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	rules, tests := read("scripts/monitoring/alerts.yml"), read("scripts/monitoring/alerts_test.yml")
	runbook := regexp.MustCompile(`runbook: (docs/\S+#\S+)`)
	for _, rule := range strings.Split(rules, "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		if found := runbook.FindStringSubmatch(rule); found == nil {
			t.Errorf("%s has no runbook", name)
		} else if broken := brokenLinks(root, "README.md", "[]("+found[1]+")"); broken != nil {
			t.Errorf("the runbook of %s does not exist: %v", name, broken)
		}
		if !strings.Contains(tests, "alertname: "+name+"\n") {
			t.Errorf("%s has no unit test", name)
		}
	}
	reference := read("docs/reference/metrics.md")
	for _, name := range regexp.MustCompile(`holdfast_\w+`).FindAllString(rules+read("scripts/monitoring/dashboard.json"), -1) {
		if name = "`" + strings.TrimSuffix(name, "_bucket"); !strings.Contains(reference, name+"`") && !strings.Contains(reference, name+"{") {
			t.Errorf("there is no metric %s`", name)
		}
	}
}
