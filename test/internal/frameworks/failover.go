package frameworks

import (
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

// CheckLogoutRace races a logout against a slow request of Express, and no session may come back. In every killEvery-th
// race the leader is killed: in turn between the logout and the late write, and concurrently with the logout.
func CheckLogoutRace(t *testing.T, races, killEvery int) {
	c := suite.Start(t)
	agent := suite.StartAgent(t, c, 1)
	s := express.start(t, c.Base+4, agent)
	if b := s.newBrowser().logIn(user); b.race(b.logOut) == "no" {
		t.Fatal("the session does not come back without a policy, so the race shows nothing")
	}
	suite.MustDo(t, agent, "FLUSHALL")
	suite.MustDo(t, agent, "POLICY", "PRESET", "express")

	back, kills := 0, 0
	for i := range races {
		b := s.newBrowser().logIn(user)
		end := b.logOut
		if i%killEvery == 0 {
			kills++
			end = withKill(t, c, b.logOut, kills%2 == 0)
		}
		if b.race(end) != "no" {
			back++
		}
		if i%killEvery == killEvery/2 { // races run on two nodes and on three
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("%d races, %d leaders killed, %d sessions came back", races, kills, back)
	if left := suite.MustDo(t, agent, "SESSION", "COUNT", user); back > 0 || left != int64(0) {
		t.Errorf("%d of %d sessions came back, and the index has %v", back, races, left)
	}
	suite.MustDo(t, agent, "SESSION", "CHECK")
	suite.Agree(t, c)
}

// withKill returns a function that calls f and kills the present leader, afterwards or concurrently.
func withKill(t *testing.T, c *harness.Cluster, f func(), concurrently bool) func() {
	leader, err := c.Leader()
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		if !concurrently {
			f()
		}
		killed := make(chan error, 1)
		go func() { killed <- leader.Kill() }()
		if concurrently {
			f()
		}
		if err := <-killed; err != nil {
			t.Fatal(err)
		}
	}
}
