package write

import (
	"slices"
	"testing"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/internal/routes"
)

// A batch takes only the results of exactly its requests, and only once.
func TestBatchSenderMatchesResults(t *testing.T) {
	var answered []uint64
	sent := &inflightBatch{numbers: []uint64{5, 7}, done: func(a outbox.Answer, _ error) { answered = append(answered, a.Index) }}
	r := batchSender{routes: new(routes.Counter), waiting: map[requestID]*inflightBatch{{1, 5}: sent}}
	for index, ids := range [][]requestID{{{1, 5}}, {{1, 5}, {1, 6}}, {{1, 5}, {2, 7}}, {{2, 5}, {1, 5}, {1, 7}}, {{1, 5}, {1, 7}}} {
		var results []fsm.Result
		for _, id := range ids {
			results = append(results, fsm.Result{Incarnation: id.incarnation, Seq: id.seq})
		}
		r.applied(uint64(index), results)
	}
	if !slices.Equal(answered, []uint64{3}) {
		t.Errorf("answered by the entries %v", answered)
	}
}
