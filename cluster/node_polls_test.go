package cluster

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A poll returns the answers that arrive in time, and adds nothing to the log.
func TestPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		ids := []string{c.nodes[0].env.NodeID, c.nodes[1].env.NodeID}
		for i, id := range ids {
			c.nodes[i].AnswerPolls(func(question []byte) []byte { return append(question[:1:1], id...) })
		}
		want := func(situation string) {
			t.Helper()
			answers := c.nodes[0].Poll(t.Context(), []byte("?"), time.Second)
			if got := slices.Sorted(maps.Keys(answers)); !slices.Equal(got, ids) || string(answers[ids[1]]) != "?"+ids[1] {
				t.Errorf("%s: got %q, want the answers of %v", situation, answers, ids)
			}
		}
		if entries := c.entriesOf(func() { want("a node has no handler") }); entries > 0 {
			t.Errorf("a poll has added %d entries", entries)
		}
		c.nodes[2].AnswerPolls(func([]byte) []byte {
			<-t.Context().Done()
			return []byte("late")
		})
		want("a node is slow")
	})
}
