package bus

import (
	"testing"
	"time"
)

// Slow answers do not make a node distant until no quick one is left in the last half minute.
func TestDistanceIsTheShortest(t *testing.T) {
	var d distance
	d.add(time.Second)
	if got := d.shortest.Load(); got != 0 {
		t.Errorf("after one slow answer: %v", time.Duration(got))
	}
	d.add(time.Microsecond)
	for i := range len(d.samples) {
		d.add(time.Millisecond)
		want := time.Microsecond
		if i == len(d.samples)-1 {
			want = time.Millisecond
		}
		if got := time.Duration(d.shortest.Load()); got != want {
			t.Fatalf("after %d slow answers: got %v, want %v", i+1, got, want)
		}
	}
}
