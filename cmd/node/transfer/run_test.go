package transfer

import (
	"io"
	"testing"
)

// damaged is a Source with one item, which cannot be read.
type damaged struct {
	Source
	read bool
}

func (d *damaged) Next() (Item, error) {
	if d.read {
		return Item{}, io.EOF
	}
	d.read = true
	return Item{}, &Skip{Name: "a", Reason: Unreadable}
}

func TestRunNeedsOnlyATarget(t *testing.T) {
	address := scripted(t, map[string]string{"PING": "+PONG", "SELECT 0": "+OK"})
	summary, err := Run(&damaged{}, Options{To: []string{address}})
	if err != nil || summary.Failed() != 1 {
		t.Errorf("got %+v, %v, want one failed item", summary, err)
	}
}
