//go:build long

package frameworks

import (
	"net/url"

	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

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
