package backups

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

func awaitBackupMetric(t *testing.T, n *harness.Node, name string, wanted func(float64) bool) {
	t.Helper()
	wait.For(t, func() error {
		text, err := suite.Fetch("http://"+n.HTTP+"/metrics", http.StatusOK)
		found := regexp.MustCompile("(?m)^holdfast_backup_" + name + " (.*)$").FindStringSubmatch(text)
		if found == nil {
			return fmt.Errorf("%s has no metric %s: %v", n.Name, name, err)
		}
		if value, _ := strconv.ParseFloat(found[1], 64); !wanted(value) {
			return fmt.Errorf("%s has %s", n.Name, found[0])
		}
		return nil
	})
}
