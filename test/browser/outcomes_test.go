//go:build long

package browser

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

// newStage returns a stage with a new cluster, or skips the test if there is no browser.
func newStage(t *testing.T, flags ...string) *stage {
	need.Programs(t, "chromium")
	need.NodeModules(t, ".")
	return &stage{t: t, c: startCluster(t, flags...), unload: func() {}}
}

// Whatever becomes of the page's node during an action, the page says what is so.
func TestOutcomes(t *testing.T) {
	for _, fault := range []string{"none", "refuses", "hangs", "dies-before", "dies-after"} {
		t.Run(fault, func(t *testing.T) { runScript(t, newStage(t), "outcomes.js", fault) })
	}
}

func TestBrokenNetwork(t *testing.T) { runScript(t, newStage(t), "network.js") }

func TestOddNames(t *testing.T) { runScript(t, newStage(t), "names.js") }

func TestHonestViews(t *testing.T) { runScript(t, newStage(t), "views.js") }

func TestRolloverOfDay(t *testing.T) {
	s := newStage(t)
	s.env = []string{`CONTEXT={"timezoneId":"Europe/Berlin"}`}
	runScript(t, s, "rollover.js")
}

// The nodes have a certificate, and then also demand one of the browser.
func TestConsoleOverTLS(t *testing.T) {
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	issue := func(name string) (cert, key string) {
		cert, key, err := ca.Issue(filepath.Join(dir, name), name, 30*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return cert, key
	}
	cert, key := issue("node")
	t.Run("server", func(t *testing.T) {
		s := newStage(t, "--tls-cert", cert, "--tls-key", key)
		s.env = []string{"TRUSTED=" + cert}
		runScript(t, s, "tls.js", "server")
	})
	t.Run("mutual", func(t *testing.T) {
		s := newStage(t, "--tls-cert", cert, "--tls-key", key, "--tls-ca", ca.File, "--tls-auth-clients", "required")
		clientCert, clientKey := issue("operator")
		var certificates []map[string]string
		for _, n := range s.c.Nodes {
			certificates = append(certificates, map[string]string{"origin": "https://" + n.HTTP, "certPath": clientCert, "keyPath": clientKey})
		}
		// Playwright presents the certificate through a relay of its own, which trusts what Node.js trusts.
		options, _ := json.Marshal(map[string]any{"clientCertificates": certificates})
		s.env = []string{"TRUSTED=" + cert, "NODE_EXTRA_CA_CERTS=" + ca.File, "CONTEXT=" + string(options)}
		runScript(t, s, "tls.js", "mutual")
	})
}
