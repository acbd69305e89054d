package trial

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"holdfast/cluster/internal/pace"
	"holdfast/fsm/wire"
)

// Whatever decodes is within the bounds, and survives another encoding.
func FuzzMessages(f *testing.F) {
	limp := pace.Limp{Subject: pace.Between("a", "b"), Takes: time.Second, Could: 1, Disk: true}
	f.Add(Order{Term: 3, Exchanges: 99, Ballast: 1 << 30, Cases: []pace.Case{{Limp: limp, Record: pace.Record{Rounds: 5, Limps: true}}}}.encode())
	f.Add(Report{Gone: true, Late: []string{"b"}, Row: pace.Row{Disk: 7, Links: map[string]time.Duration{"b": 1 << 62}}}.encode())
	f.Fuzz(func(t *testing.T, message []byte) {
		order := readOrder(&wire.Decoder{Buf: message})
		again := readOrder(&wire.Decoder{Buf: order.encode()})
		if order.Exchanges > pace.Exchanges || order.Ballast > pace.MaxBallast || !reflect.DeepEqual(order, again) {
			t.Errorf("%+v becomes %+v", order, again)
		}
		report := readReport(&wire.Decoder{Buf: message})
		second := readReport(&wire.Decoder{Buf: report.encode()})
		for id, takes := range report.Links {
			if takes < 0 || takes > time.Hour || second.Links[id] != takes || slices.Contains(second.Late, id) != slices.Contains(report.Late, id) {
				t.Errorf("%+v becomes %+v", report, second)
			}
		}
	})
}
