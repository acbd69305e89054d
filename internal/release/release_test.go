package release

import "testing"

func TestOlder(t *testing.T) {
	ascending := []string{"", "0.6.0-rc1", "0.6.0", "0.6.1", "0.10.0", "1.0.0"}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := Older(a, b); got != (i < j) {
				t.Errorf("Older(%q, %q) is %v", a, b, got)
			}
		}
		if Older(a, "others") || Older("others", a) {
			t.Errorf("%q is ordered against a word", a)
		}
	}
}
