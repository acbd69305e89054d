package cli

import "testing"

func TestSize(t *testing.T) {
	for text, want := range map[string]Size{"0": 0, "512": 512, "1kb": 1 << 10, "64MB": 64 << 20, "2gb": 2 << 30, "7b": 7} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s != want {
			t.Errorf("%s: %d, %v", text, s, err)
		}
		var again Size
		if err := again.UnmarshalText([]byte(s.String())); err != nil || again != s {
			t.Errorf("%d is written %s", s, s)
		}
	}
	for _, text := range []string{"", "x", "-1", "9999999999gb"} {
		if err := new(Size).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is taken for a size", text)
		}
	}
}
