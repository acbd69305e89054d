//go:build long

package e2e

import (
	"testing"

	"holdfast/test/internal/suite"
)

func TestToolsTakeEveryKindOfFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	must(t, s.Start())
	startProgram(t, "agent", "--config", s.agent)
	source := suite.StartRedis(t)
	suite.MustDo(t, source, "SET", "sess:a", `{"cookie":{},"passport":{"user":1}}`)
	runTools := func(file string) {
		for _, tool := range [][2]string{
			{"status", "n3"}, {"may-stop n1", "n1 may stop"}, {"member list", "leader"},
			{"import redis redis://" + source.Addr, "1 read"}, {"sessions detect", "express"},
			{"backup " + s.path("dump"), "1 key"}, {"import rdb " + s.path("dump"), "there already"},
			{"backups now", "verified"}, {"import backup " + s.path("backups"), "there already"},
			{"migrate status", ""}, {"member handover n2", "n2 leads"},
		} {
			awaitPrinted(t, tool[0]+" --config "+file, tool[1])
		}
	}
	for _, file := range []string{s.agent, s.fileOf(s.Nodes[1])} {
		awaitPrinted(t, "health --config "+file, "")
		runTools(file)
	}
	awaitPrinted(t, "health --config "+s.client, "")
	awaitPrinted(t, "status --config "+s.client+" --http "+s.Nodes[2].HTTP, "n3")
	wantPrinted(t, false, "may-stop --config "+s.client, "name the one that is to stop")
	wantPrinted(t, false, "status --nodes "+s.Nodes[0].Addr, "--tls")

	must(t, s.Nodes[0].Pause())
	awaitPrinted(t, "may-stop n1 --timeout 1h --config "+s.client, "n1 may stop")
	awaitPrinted(t, "backup - --timeout 1h --config "+s.client, "1 key")
	must(t, s.Nodes[0].Kill())
	runTools(s.client)
	wantPrinted(t, false, "health --config "+s.client, s.Nodes[0].Addr)
}
