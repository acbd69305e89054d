package need

import "testing"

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
