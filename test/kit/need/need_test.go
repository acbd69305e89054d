package need

import (
	"os"
	"path/filepath"
	"testing"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Skipf(string, ...any)  { r.end = "skip" }
func (r *recorder) Fatalf(string, ...any) { r.end = "fail" }

func TestSkipOrFail(t *testing.T) {
	for _, test := range []struct{ program, required, want string }{
		{"go", "", ""},
		{"go", "1", ""},
		{"no-such-program", "", "skip"},
		{"no-such-program", "1", "fail"},
	} {
		t.Setenv("REQUIRE_TEST_DEPS", test.required)
		r := &recorder{TB: t}
		Programs(r, test.program)
		if r.end != test.want {
			t.Errorf("%+v: got %q", test, r.end)
		}
	}
}

func TestReferenceRedis(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	t.Setenv("CI", "true")
	t.Setenv("REQUIRE_TEST_DEPS", "1")
	for _, test := range []struct{ version, required, want string }{
		{"Redis server v=7.0.15", "1", ""},
		{"Redis server v=8.8.0", "", "skip"},
		{"Valkey server v=9.1.0", "", "skip"},
		{"Redis server v=8.8.0", "1", "fail"},
	} {
		if err := os.WriteFile(filepath.Join(bin, "redis-server"), []byte("#!/bin/sh\necho "+test.version), 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("REQUIRE_REFERENCE_REDIS", test.required)
		r := &recorder{TB: t}
		ReferenceRedis(r)
		if r.end != test.want {
			t.Errorf("%+v: got %q", test, r.end)
		}
	}
}
