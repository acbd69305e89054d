package preset

import (
	"slices"
	"testing"
)

func TestSuitsTouch(t *testing.T) {
	const id, uuid = "0123456789abcdefghijklmnop", "123e4567-e89b-12d3-a456-426614174000"
	for _, test := range []struct {
		name, preset, prefix string
		keys                 []string
		want                 bool
	}{
		{"other keys elsewhere", "express", "sess:", []string{"sess:" + id, "cache:1"}, true},
		{"no prefix", "express", "", []string{id}, false},
		{"a framework that changes the value", "rails", "2::", nil, false},
		{"PHP's locks", "php", "p:", []string{"p:" + id, "p:" + id + "_LOCK"}, true},
		{"another lock", "php", "p:", []string{"p:" + id, "p:cron_LOCK"}, false},
		{"Spring", "spring", "s:", []string{"s:" + uuid}, true},
		{"Spring's indexed repository", "spring", "s:", []string{"s:" + uuid, "s:expires:" + uuid}, false},
	} {
		p, _ := Lookup(test.preset)
		var samples []Sample
		for _, key := range test.keys {
			samples = append(samples, Sample{Key: key})
		}
		got := Finding{Preset: p, Prefix: test.prefix}.SuitsTouch(samples)
		if got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestNoPresetSetsTouch(t *testing.T) {
	for _, p := range All() {
		policies, err := p.MarkedPolicies("id")
		if err != nil || slices.Contains(policies, "touch") {
			t.Errorf("%s: %q, %v", p.Name, policies, err)
		}
	}
}

func TestPrefixesNamedForSessions(t *testing.T) {
	for prefix, want := range map[string]bool{
		"sess:": true, "shop:session:": true, "PHPREDIS_SESSION:": true, "userSessions/": true, "sess:admin:": true, "ci_session": true,
		"myapp:": false, "assessment:": false, "ASSESS:": false, "possessions:": false, "sessel:": false, "": false,
	} {
		if (Finding{Prefix: prefix}).IsNamedForSessions() != want {
			t.Errorf("%q: want %v", prefix, want)
		}
	}
}
