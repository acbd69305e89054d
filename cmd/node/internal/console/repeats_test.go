package console

import (
	"strconv"
	"testing"
)

func TestRepeatsKeepOnlyTheLatestIDs(t *testing.T) {
	var r repeats
	for i := range 3 * keptActionIDs {
		if err := r.note(strconv.Itoa(i)); err != nil {
			t.Fatalf("the new id %d: %v", i, err)
		}
	}
	if err := r.note(strconv.Itoa(2 * keptActionIDs)); err != errRepeated || len(r.ids) != keptActionIDs {
		t.Errorf("got %v, with %d ids kept", err, len(r.ids))
	}
}
