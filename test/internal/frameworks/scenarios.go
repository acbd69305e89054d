//go:build long

package frameworks

import (
	"net/url"
	"strconv"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// runOn starts the application on an unused port, with env as its environment.
func (a application) runOn(t *testing.T, store *harness.Node, env ...string) run {
	t.Helper()
	port, err := strconv.Atoi(suite.UnusedPort(t))
	if err != nil {
		t.Fatal(err)
	}
	a.env = env
	return run{a, a.start(t, port, store), store, store}
}

// setPreset types a command into redis-cli, and returns when the existing sessions are indexed.
func (r run) setPreset(command string) {
	need.Programs(r.t, "redis-cli")
	r.paste(command + "\n")
	wait.For(r.t, func() error {
		_, err := r.store.Do("SESSION", "COUNT", user)
		return err
	})
}

func (b *browser) logOutBy(way string) {
	b.t.Helper()
	b.post("/logout", url.Values{"way": {way}}, "goodbye")
}

// returnsAfter checks that end logs the browser out, and that a slow request logs it in again.
func (b *browser) returnsAfter(end func()) {
	b.t.Helper()
	back := b.race(func() {
		end()
		b.sees(loggedOut)
	})
	if back != "browser" {
		b.t.Fatalf("logged in after the late write: %s, want the browser", back)
	}
}

// staysOutAfter checks that end logs the browser out in spite of a slow request.
func (b *browser) staysOutAfter(end func()) {
	b.t.Helper()
	back := b.race(end)
	if back != "no" {
		b.t.Fatalf("logged in after the late write: %s, want nobody", back)
	}
}
