package migrate

import (
	"testing"

	"holdfast/test/internal/suite"
)

// No node sees a command that an agent passes to the source, so the agent records it.
func TestAgentAuditsWhatTheSourceRuns(t *testing.T) {
	t.Parallel()
	s := newPlainStage(t)
	agent := s.firstAgent()
	suite.MustDo(t, agent, "FLUSHDB")
	suite.WaitLog(t, agent, `"audit":true,"action":"flushdb","user":"default"`)
}
