package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/fsm"
)

// testClocks is the view of one voter, n1, of a cluster with three. Its own clock is *wall.
type testClocks struct {
	*comparer
	wall *int64
}

func newTestClocks() testClocks {
	wall := int64(1000 * hour)
	return testClocks{newComparer(func() int64 { return wall }, time.Second, 500*time.Millisecond), &wall}
}

// answerOf simulates an answer of another node. Its clock is ahead of what this node's showed at
// first.
func (c testClocks) answerOf(id string, ahead int64, trip time.Duration) {
	now := c.elapsed()
	c.ask(id)
	c.start = c.start.Add(-trip)
	*c.wall += trip.Milliseconds()
	c.answer(id, now, 1000*hour+(now+trip/2).Milliseconds()+ahead, nil)
}

func (c testClocks) compareThree() bool {
	servers := []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4", Suffrage: raft.Nonvoter}}
	return c.compare("n1", servers, fsm.Millis(1000*hour))
}

// There is no time before the clocks of a majority are known. After that they limit this node's
// own.
func TestClockIsLimited(t *testing.T) { synctest.Test(t, testClockIsLimited) }

func testClockIsLimited(t *testing.T) {
	c := newTestClocks()
	within := func(want int64) {
		t.Helper()
		if got := int64(c.Now()) - 1000*hour; got < want-20 || got > want+200 {
			t.Errorf("the time is %d ms later than at first, want %d", got, want)
		}
	}
	c.answerOf("n4", hour, 0)
	if c.compareThree() || c.Known() || c.Now() != 0 {
		t.Errorf("two clocks, one of a non-voter, count as a majority of the voters")
	}
	c.answerOf("n2", 0, 0)
	if !c.compareThree() || !c.Known() {
		t.Fatal("the clocks of two of three voters are not enough")
	}
	within(0)
	c.answerOf("n3", 10, 0)
	if c.compareThree() {
		t.Error("the second median is reported as the first one")
	}
	for _, test := range []struct{ own, now int64 }{{hour, 500}, {-hour, -500}, {400, 400}, {-400, -400}} {
		*c.wall = 1000*hour + test.own
		within(test.now) // before the next comparison,
		c.compareThree()
		within(test.now) // and after it
	}
}

// A clock is off if it differs from the median by certainly more than half of MaxClockSkew.
func TestSkew(t *testing.T) { synctest.Test(t, testSkew) }

func testSkew(t *testing.T) {
	c := newTestClocks()
	off := func(id string, want bool) {
		t.Helper()
		if by, off, ok := c.skew(id, "n1"); !ok || off != want {
			t.Errorf("%s: off %v by %v (known: %v), want %v", id, off, by, ok, want)
		}
	}
	if _, _, ok := c.skew("n1", "n1"); ok {
		t.Error("the skew is known without another node's clock")
	}
	c.answerOf("n2", 0, 0)
	c.answerOf("n3", 700, 490*time.Millisecond)
	c.compareThree()
	off("n1", false)
	off("n2", false)
	off("n3", false) // not certain: the answer took too long
	c.answerOf("n3", 900, 0)
	c.compareThree()
	off("n3", true)
	c.answerOf("n3", 0, time.Second) // delayed: it does not count
	c.compareThree()
	off("n3", true)
	*c.wall = 1000*hour - hour // moved since the last comparison
	off("n1", true)
	off("n2", false)

	if !c.shouldLog("n3", true) || c.shouldLog("n3", true) {
		t.Error("the warning is not logged exactly once")
	}
	if !c.shouldLog("n3", false) || c.shouldLog("n3", false) {
		t.Error("that the clock is right again is not logged exactly once")
	}
}
