package backups

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

func TestPrintedTimesAreReadBack(t *testing.T) {
	r := rand.New(rand.NewPCG(need.Seed(t), 0))
	for range need.Count(200, 20000) {
		zone := time.FixedZone("ZONE", (r.IntN(97)-48)*15*60)
		at := time.UnixMilli(r.Int64N(1 << 43)).In(zone)
		exact, second := Point{time: at.UTC()}, Point{time: at.UTC().Truncate(time.Second)}
		index := 1 + r.Uint64N(1<<40)
		for _, printed := range []struct {
			by, text string
			want     Point
		}{
			{"backups list", FormatTime(at), exact},
			{"backups verify", Position{index, at}.String(), Point{index: index}},
			{"a backup's name", strings.Split(nameOf("series", 1, at, 1, false), "-")[3], second},
			{"a segment's name", at.UTC().Format(clockLayout), exact},
			{"recover", at.UTC().Format(time.DateTime + ".000 UTC"), exact},
			{"recover of 0.2.0", at.UTC().Format(time.DateTime + " UTC"), second},
			{"migrate status", at.UTC().Format(time.RFC3339), second},
			{"the console's download", at.UTC().Format("20060102-150405"), second},
			{"the log and JSON", at.Format(time.RFC3339Nano), exact},
			{"an error", at.String(), exact},
		} {
			if got, err := ParsePoint(printed.text); got != printed.want {
				t.Fatalf("%s of %s: got %v, %v, want %v", printed.text, printed.by, got, err, printed.want)
			}
		}
		for _, ambiguous := range []string{time.DateTime, time.DateOnly, time.DateTime + " CET"} {
			if got, err := ParsePoint(at.Format(ambiguous)); err == nil {
				t.Fatalf("%s was read as %v", at.Format(ambiguous), got)
			}
		}
	}
}
