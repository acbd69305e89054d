package setup

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// On a host with both services, the agent runs as the node's user.
func TestAgentsUnitHidesTheSecretsOfANode(t *testing.T) {
	unit, err := os.ReadFile("../../../../scripts/packaging/holdfast-agent.service")
	must(t, err)
	var hidden []string
	for _, line := range regexp.MustCompile(`(?m)^InaccessiblePaths=(.*)$`).FindAllSubmatch(unit, -1) {
		hidden = append(hidden, strings.Fields(string(line[1]))...)
	}
	guide, err := os.ReadFile("../../../../docs/operate/backup.md")
	must(t, err)
	secrets := regexp.MustCompile(etc+`/\w+\.(key|env)`).FindAllString(string(guide), -1)
	for _, name := range []string{"holdfast.conf", secretFile, usersFile, nodeKeyFile, backupKeyFile, s3KeysFile} {
		secrets = append(secrets, path.Join(etc, name))
	}
	for _, secret := range secrets {
		if !slices.Contains(hidden, "-"+secret) {
			t.Errorf("the unit does not hide %s", secret)
		}
	}
}
