package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

func TestChartGivesTheSameRights(t *testing.T) {
	template, err := os.ReadFile(filepath.Join(harness.Root(), "scripts/chart/templates/logins.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	want := "$rights := dict"
	for _, u := range users {
		if u.name != operatorUser {
			want += fmt.Sprintf(" %q %q", u.name, u.rights)
		}
	}
	if !strings.Contains(string(template), want+" }}") {
		t.Errorf("the chart lacks %s", want)
	}
}
