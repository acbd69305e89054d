//go:build long

package frameworks

import (
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	presets "holdfast/test/internal/frameworks"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

func TestSocketFlows(t *testing.T) {
	hasCode(t, "node/express-socket.js", inGuide(t, "Socket.IO", "(?s)```js\n(.*?)\n```"))
	t.Run("without the recipe", presets.CheckStaleSocket)
	t.Run("guest without the recipe", func(t *testing.T) { presets.CheckGuestSocket(t, "REQUIRED_ONLY=1") })
	t.Run("guest", func(t *testing.T) { presets.CheckGuestSocket(t) })
	for _, transport := range []string{"websocket", "polling"} {
		t.Run(transport, func(t *testing.T) { presets.CheckReloadingSocket(t, transport) })
	}
}

func TestSocketFailures(t *testing.T) {
	node := suite.Start(t).Nodes[0]
	dial := func() (net.Conn, error) { return net.Dial("tcp", node.Addr) }
	for name, failure := range failures {
		t.Run(name, func(t *testing.T) {
			failuresLeft := map[string]*atomic.Int64{"GET": {}, "SET": {}}
			store := relay(t, dial, func(command []string) []string {
				left := failuresLeft[command[0]]
				if left != nil && left.Add(-1) >= 0 {
					return failure
				}
				return command
			})
			presets.CheckSocketFailures(t, store, func(command string, times int64) { failuresLeft[command].Store(times) })
		})
	}
}

func TestLaravelGuards(t *testing.T) {
	hasCode(t, "laravel/AppServiceProvider.php", inGuide(t, "Guards", "(?s)```php\n(.*?)\n```"))
	preset := inGuide(t, "Laravel", `(?m)^    (POLICY PRESET .*)`)[0]
	adminPreset := inGuide(t, "Guards", "`(POLICY PRESET .*?)`")[0]
	bothPaths := inGuide(t, "Guards", "`(PATH .*?)`")[0]
	t.Run("without a recipe", func(t *testing.T) { presets.CheckMissedGuard(t, preset) })
	t.Run("separate sessions", func(t *testing.T) { presets.CheckSeparateGuards(t, preset, adminPreset) })
	t.Run("shared sessions", func(t *testing.T) { presets.CheckSharedGuards(t, preset+" "+bothPaths) })
}

func TestLogoutByFlag(t *testing.T) {
	hasCode(t, "node/express-flag.js", inGuide(t, "A logout that only clears a flag", "`(.*?)`"))
	presets.CheckLogoutByFlag(t)
}

// hasCode checks that a file in test/internal/frameworks/sessions has the guide's blocks of code.
func hasCode(t *testing.T, file string, blocks []string) {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(harness.Root(), "test", "internal", "frameworks", "sessions", file))
	must(t, err)
	for _, block := range blocks {
		if !hasLines(string(source), block) {
			t.Errorf("%s lacks these lines in this order:\n%s", file, block)
		}
	}
}
