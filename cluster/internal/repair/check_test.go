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
	f.Add(check{index: 7, voters: 3, reports: []report{{"n1", true, "a"}, {"n2", false, "b"}}}.encode())
	f.Add([]byte("\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			c, err := decodeCheck(data)
			if err != nil {
				return
			}
			c.majority()
			if again, err := decodeCheck(c.encode()); err != nil || fmt.Sprint(again) != fmt.Sprint(c) {
				t.Errorf("%+v, encoded and decoded %+v, %v", c, again, err)
			}
		})
	})
}

func TestMajority(t *testing.T) {
	for _, test := range []struct {
		voters   int
		sums     string // of the voters, then of the others
		others   string
		majority string
		differ   bool
	}{
		{3, "aaa", "", "a", false},
		{3, "aab", "", "a", true},
		{3, "bba", "a", "b", true},
		{3, "abc", "", "", true},
		{3, "aa", "", "a", false},
		{3, "ab", "aaa", "", true},
		{3, "a", "", "", false},
		{2, "ab", "", "", true},
		{4, "aabb", "a", "", true},
		{5, "aaabb", "", "a", true},
		{5, "aab", "", "", true},
		{1, "a", "b", "a", true},
	} {
		c := check{index: 7, voters: test.voters}
		for i, sum := range test.sums + test.others {
			c.reports = append(c.reports, report{fmt.Sprint("n", i), i < len(test.sums), string(sum)})
		}
		again, err := decodeCheck(c.encode())
		if err != nil || fmt.Sprint(again) != fmt.Sprint(c) {
			t.Errorf("%v: decoded as %v, %v", c, again, err)
		}
		if got := c.majority(); got != test.majority || c.differ() != test.differ {
			t.Errorf("%v: majority %q, differ %v", test, got, c.differ())
		}
	}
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
