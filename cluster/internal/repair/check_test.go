package repair

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/fuzztest"
)

func FuzzCheck(f *testing.F) {
	f.Add(verdict{index: 7, right: "a", reports: []report{{node: "n1", sum: "a"}, {node: "n2", sum: "b"}}}.encode())
	f.Add([]byte("\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			decodeSources(data)
			v, err := decodeVerdict(data)
			if err != nil {
				return
			}
			if again, err := decodeVerdict(v.encode()); err != nil || fmt.Sprint(again) != fmt.Sprint(v) {
				t.Errorf("%+v, encoded and decoded %+v, %v", v, again, err)
			}
		})
	})
}

// On a busy machine, the hashing of a small state may wait for a processor. That must not delay the
// next check, which a repaired node needs.
func TestWaitIsNoWork(t *testing.T) { synctest.Test(t, testWaitIsNoWork) }

func testWaitIsNoWork(t *testing.T) {
	paced := &pacedWriter{to: io.Discard, began: time.Now().Add(-time.Minute)}
	if _, err := paced.Write(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	if paced.worked > time.Millisecond {
		t.Errorf("%v of work on 1000 bytes", paced.worked)
	}
}
