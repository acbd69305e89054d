package setup

import "testing"

// deploy sets up the cluster shop on h1 to h3, whose application on h9 has a session.
func (s *site) deploy(flags string) {
	s.follow("--out shop --hosts h1,h2,h3 "+flags, "h9")
	s.await("ssh h9 redis-cli SET sess:1 ada", "OK")
}

func TestOperatorsFile(t *testing.T) {
	s := newSite(t)
	s.deploy("")
	s.run("ln -s shop/operator/cluster.conf link; ! HOLDFAST_CONFIG=link holdfast", "file of an agent or of the tools")
	s.await("holdfast status --config link", "any 1 of the 3")
}
