package backups

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cmd/node/backups/store"
	"holdfast/fsm"
)

func TestSettingsDifferOnlyInMeaning(t *testing.T) {
	type flags struct {
		from, until, endpoint string
		noSessions            bool
	}
	groups := [][]flags{ // those of a group mean the same
		{{from: "/mnt/b"}, {from: "/mnt//b/"}, {from: "/mnt/b", endpoint: "https://s3.test"}},
		{{from: "all.rdb"}, {from: "./all.rdb"}},
		{{from: "/mnt/b", noSessions: true}},
		{{from: "/mnt/b", until: "7"}, {from: "/mnt/b", until: "2030-01-02T15:04:05.000Z (index 7)"}},
		{{from: "/mnt/b", until: "2030-01-02T15:04:05Z"}, {from: "/mnt/b", until: "2030-01-02T16:04:05+01:00"}},
		{{from: "s3://bucket"}, {from: "s3://bucket/"}},
		{{from: "s3://bucket/shop"}, {from: "s3://bucket//shop/"}, {from: "s3://bucket/shop", endpoint: "https://s3.eu-west-3.amazonaws.com"}},
		{{from: "s3://bucket/shop", endpoint: "https://s3.test"}, {from: "s3://bucket/shop", endpoint: "https://S3.test:443/"}},
		{{from: "s3://bucket/shop", endpoint: "https://s3.test:9000"}},
	}
	settings := func(f flags) map[string]string {
		until, _ := ParsePoint(f.until)
		r, err := NewRestore(f.from, until, Access{S3: store.S3{Endpoint: f.endpoint}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return r.Settings(!f.noSessions)
	}
	var firsts []map[string]string
	for _, group := range groups {
		firsts = append(firsts, settings(group[0]))
	}
	for i, group := range groups {
		for _, f := range group {
			a := settings(f)
			for j, other := range groups {
				if b := firsts[j]; maps.Equal(a, b) != (i == j) {
					t.Errorf("%+v gives %v, and %+v gives %v", f, a, other[0], b)
				}
			}
		}
	}
}

func TestSeedTellsItsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, dir, _ := archiving(t, Access{})
		if got := SettingsOf(c.machine); !maps.Equal(got, NoRestore()) {
			t.Errorf("a cluster that began empty has %v", got)
		}
		index := c.do("POLICY SET s: USER @text FENCE 10m")
		time.Sleep(logEvery)
		r, _ := NewRestore(dir+"/", Point{index: index}, Access{}, nil)
		for _, sessions := range []bool{true, false} {
			m, err := r.Seed(t.Context(), sessions)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := SettingsOf(m), r.Settings(sessions); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		unnoted := fsm.New()
		unnoted.Detach("")
		if got := SettingsOf(unnoted); got != nil {
			t.Errorf("a restore of release 0.1.0 has %v", got)
		}
	})
}
