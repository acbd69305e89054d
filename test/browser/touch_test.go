package browser

import (
	"os/exec"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/wait"
)

// The API and `sessions detect` propose the touch policy of the cluster's version, until a policy covers the prefix.
func TestTouchIsProposed(t *testing.T) {
	t.Parallel()
	for version, value := range map[string]string{"3": "5%", "4": "5%,local"} {
		n := suite.Start(t, "--requirepass", "secret", "--max-cluster-version", version).Nodes[0]
		n.Password = "secret"
		wait.Until(t, "cluster version "+version, func() bool {
			info, _ := n.Info("raft")
			return info["raft_cluster_version"] == version
		})
		suite.MustDo(t, n, "SET", "sess:"+strings.Repeat("1", 32), `{"passport":{"user":"ada"}}`)
		proposes := func(want bool) {
			t.Helper()
			_, body := call(t, n, "default", "GET sessions/detect")
			if !strings.Contains(body, "express") || strings.Contains(body, `"value":"`+value+`"`) != want {
				t.Errorf("version %s, want %s: %v; the API says %s", version, value, want, body)
			}
			out, err := exec.Command(suite.Binary, "sessions", "detect", "--from", "redis://default:secret@"+n.Addr).CombinedOutput()
			if err != nil || strings.Contains(string(out), "POLICY SET sess: TOUCH "+value+"\n") != want {
				t.Errorf("version %s, want %s: %v; sessions detect: %v\n%s", version, value, want, err, out)
			}
		}
		proposes(true)
		suite.MustDo(t, n, "POLICY", "PRESET", "express")
		proposes(true)
		suite.MustDo(t, n, "POLICY", "SET", "se", "TOUCH", "1%")
		proposes(false)
	}
}
