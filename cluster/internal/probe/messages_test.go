package probe

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"holdfast/cluster/internal/degradation"
	"holdfast/fsm/wire"
)

// Whatever decodes is within the bounds, and survives another encoding.
func FuzzMessages(f *testing.F) {
	slowdown := degradation.Slowdown{Subject: degradation.Between("a", "b"), Latency: time.Second, Baseline: 1, Disk: true}
	f.Add(Plan{Term: 3, Exchanges: 99, Padding: 1 << 30, Suspects: []degradation.Suspect{{Slowdown: slowdown, Record: degradation.Record{Rounds: 5, Degraded: true}}}}.encode())
	f.Add(Report{Gone: true, Late: []string{"b"}, Row: degradation.Row{Disk: 7, Links: map[string]time.Duration{"b": 1 << 62}}}.encode())
	f.Fuzz(func(t *testing.T, message []byte) {
		plan := readPlan(&wire.Decoder{Buf: message})
		again := readPlan(&wire.Decoder{Buf: plan.encode()})
		if plan.Exchanges > degradation.Exchanges || plan.Padding > degradation.MaxPadding || !reflect.DeepEqual(plan, again) {
			t.Errorf("%+v becomes %+v", plan, again)
		}
		report := readReport(&wire.Decoder{Buf: message})
		second := readReport(&wire.Decoder{Buf: report.encode()})
		for id, latency := range report.Links {
			if latency < 0 || latency > time.Hour || second.Links[id] != latency || slices.Contains(second.Late, id) != slices.Contains(report.Late, id) {
				t.Errorf("%+v becomes %+v", report, second)
			}
		}
	})
}
