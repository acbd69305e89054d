package migrate

import (
	"testing"

	"holdfast/internal/keytext"
	"holdfast/test/internal/suite"
)

// A writer without an agent, such as a cron job, may be quiet when the operator tries again. The refusal stands all the same.
func TestSwitchRemembersWriters(t *testing.T) {
	s := newPlainStage(t)
	job := s.dial(s.redis)
	s.migrate("start").succeeds()
	key := "sess:" + suite.MarkedID()
	job.says("SET "+key+" 1", "OK", "PING", "PONG")
	s.migrate("switch", "--hold", "1m", "--show-keys").fails("changed without an agent", key)
	s.migrate("switch", "--hold", "1m").fails("an earlier switch", keytext.Of(key), "holdfast migrate start", "--force")

	s.migrate("start").succeeds()
	job.says("DEL nothing", "0")
	s.migrate("switch", "--hold", "1m").fails("write to the source without an agent")
	job.says("PING", "PONG")
	s.migrate("switch", "--hold", "1m").fails("an earlier switch", "(del)")
	s.migrate("switch", "--hold", "1m", "--force").succeeds("Ignored", "Switched")
	s.migrate("status").succeeds("No write to the old Redis")
	s.goBack()
}

// The way back overwrites what it finds of such a writer, so nothing but its refusal shows that there is one.
func TestBackRemembersWriters(t *testing.T) {
	s := newStage(t)
	c, job := s.dial(s.agent(1)), s.dial(s.redis)
	s.switchOver()
	c.says("SET k stale-probe", "OK")
	back, release := s.stall(inCopyBack, "back", "--hold", "1m")
	key := "report:" + suite.MarkedID()
	job.says("SET "+key+" x", "OK", "PING", "PONG")
	release()
	back.fails("changed at the source", keytext.Of(key))
	s.migrate("status").fails("an earlier rollback", keytext.Of(key))
	s.migrate("back", "--hold", "1m").fails("an earlier rollback", "--discard")
	s.goBack("--discard")
}
