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
	for _, grouping := range regexp.MustCompile(`\b(by|on) \([^)]*\)`).FindAllString(rules, -1) {
		if !strings.Contains(grouping, "namespace") {
			t.Errorf("a rule loses the label namespace: %s", grouping)
		}
	}
	checkCauses(t, read("cluster/health/findings.go"), rules, read("docs/operate/monitor.md"))
	reference := read("docs/reference/metrics.md")
	for _, name := range regexp.MustCompile(`holdfast_\w+`).FindAllString(rules+read("scripts/monitoring/dashboard.json"), -1) {
		if name = "`" + strings.TrimSuffix(name, "_bucket"); !strings.Contains(reference, name+"`") && !strings.Contains(reference, name+"{") {
			t.Errorf("there is no metric %s`", name)
		}
	}
}

// checkCauses checks that the alerts and the manual know the same causes as package health.
func checkCauses(t *testing.T, source, rules, manual string) {
	alerted := map[string]bool{"not_joined": true, "member_stopping": true} // steps of an ordinary start and stop
	for _, found := range regexp.MustCompile(`holdfast_health{cause=~?"(.*?)"`).FindAllStringSubmatch(rules, -1) {
		for cause := range strings.SplitSeq(found[1], "|") {
			alerted[cause] = true
		}
	}
	for _, found := range regexp.MustCompile(`Cause = "(\w+)"`).FindAllStringSubmatch(source, -1) {
		cause := found[1]
		if !alerted[cause] {
			t.Errorf("the cause %s has no alert", cause)
		}
		if !strings.Contains(manual, "`"+cause+"`") {
			t.Errorf("the manual lacks the cause %s", cause)
		}
		delete(alerted, cause)
	}
	for cause := range alerted {
		t.Errorf("an alert waits for the cause %s, which does not exist", cause)
	}
}
