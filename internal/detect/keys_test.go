package detect

import "testing"

func TestLocksSuggestNoShape(t *testing.T) {
	for _, lock := range []string{"app:5ZySkHlCGgfr_LOCK", "app:BOtSZ0Ppjeii7eEsdBiZO-lock"} {
		samples := []Sample{{Key: lock}}
		if shape := ShapeOfIDs("app:", samples); shape != "" {
			t.Errorf("%s alone suggests the SHAPE %s", lock, shape)
		}
		samples = append(samples, Sample{Key: "app:0123456789abcdef0123456789abcdef"})
		if shape := ShapeOfIDs("app:", samples); shape != "[0-9a-f]{32}" {
			t.Errorf("beside %s, a session suggests the SHAPE %q", lock, shape)
		}
	}
}
