package compat

import (
	"fmt"
	"slices"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/conversation"
	"holdfast/test/kit/need"
)

// Random commands in transactions fail where they do at Redis: when they are queued, or inside the reply to EXEC. They go through an
// agent, whose node checks them a second time.
func TestDifferentialTransactions(t *testing.T) {
	t.Parallel()
	need.ReferenceRedis(t)
	agent := suite.StartAgent(t, suite.Start(t), 1)
	d := newDifferential(t)
	d.inTransactions = true
	for range max(1, *differentialRounds/16) {
		d.round(dialServers(t, d.version(), agent.Addr), func(int) {})
	}
}

// transactions runs each command of a pipeline in a transaction of its own.
type transactions struct{ keyspace }

// Pipeline returns the reply of each command, or its refusal if it was not queued.
func (k transactions) Pipeline(commands [][]string) (results []conversation.Value, err error) {
	var wrapped [][]string
	for _, args := range commands {
		wrapped = append(wrapped, []string{"MULTI"}, args, []string{"EXEC"})
	}
	replies, err := k.keyspace.Pipeline(wrapped)
	if err != nil {
		return nil, err
	}
	for three := range slices.Chunk(replies, 3) {
		switch queued, exec := three[1], three[2]; {
		case queued.Kind == '-' && exec.Kind == '-':
			results = append(results, queued)
		case queued.Text == "QUEUED" && len(exec.Items) == 1:
			results = append(results, exec.Items[0])
		default:
			return nil, fmt.Errorf("a transaction of %q got %v", commands[len(results)], three)
		}
	}
	return results, nil
}
