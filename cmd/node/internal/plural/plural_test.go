package plural

import "testing"

func TestOf(t *testing.T) {
	for _, test := range []struct {
		count      int
		noun, want string
	}{{0, "key", "0 keys"}, {1, "key", "1 key"}, {2, "key", "2 keys"}, {1, "entry", "1 entry"}, {2, "entry", "2 entries"},
		{2, "flush", "2 flushes"}} {
		if got := Of(test.count, test.noun); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
