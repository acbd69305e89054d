package console

import (
	"time"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/fleet"
	"holdfast/resp"
)

func describeAgents(hosts []resp.AgentHost) []fleet.Row {
	rows := []fleet.Row{}
	for _, h := range hosts {
		a := h.Agent
		row := fleet.Row{
			Host: h.Host, User: printable(h.User), Connections: h.Connections, Distance: h.Distance.Seconds() * 1000,
			Name: a.Name, Port: a.Port, Release: a.Release, State: a.State, Trouble: a.Trouble, Reason: a.Trouble.Reason(), Refused: a.Refused,
		}
		if a.State == status.AgentSilent || a.State == status.AgentGone {
			row.Heard = a.Heard.UnixMilli()
		}
		rows = append(rows, row)
	}
	return rows
}

// agentPeers implements resp.AgentPeers with polls.
type agentPeers struct{ *Console }

const agentPollTimeout = 2 * time.Second

func (p agentPeers) AskHeard(hashes []uint64) map[string][]uint64 {
	return poll[[]uint64](p.Console, pollHeard, hashes, agentPollTimeout)
}

func (p agentPeers) ShareAbsences(absences []resp.AgentAbsence) map[string][]resp.AgentAbsence {
	return poll[[]resp.AgentAbsence](p.Console, pollAbsences, absences, agentPollTimeout)
}
