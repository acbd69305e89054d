//go:build long

package e2e

import (
	"fmt"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/need"
)

// A leader that gets SIGTERM first hands over leadership. So clients wait for a message, not for
// an election.
func TestStopLeader(t *testing.T) {
	c := suite.Start(t)
	var waits waits
	for i := range need.Count(2, 7) {
		leader, err := c.Leader()
		if err != nil {
			t.Fatal(err)
		}
		survivors := c.Others(leader)
		load := crowd(t, survivors, fmt.Sprintf("stop%d.", i))
		waits.add(t, load, leader.Stop)
		verify(t, load, survivors[i%2].Addr)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
	}
	waits.evaluate(t, "SIGTERM of the leader, 20 clients")
	suite.Agree(t, c)
}
