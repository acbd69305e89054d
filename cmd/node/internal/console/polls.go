package console

import (
	"encoding/json"
	"time"

	"holdfast/resp"
)

// These are the kinds of question that a console puts to all nodes with Node.Poll. A question is its kind and JSON, and
// an answer is JSON. A node does not answer a kind that it does not know.
const (
	pollSample   byte = iota + 1 // a time in Unix milliseconds -> sample, with the completed minutes since that time
	pollHeard                    // hashes of agents -> those that the node hears: see resp.Server.WatchAgents
	pollLoad                     // nothing -> the userRate of the busiest ACL users
	pollDebug                    // nothing -> the node's bug report: see collectDebug
	pollAbsences                 // records of quiet agents -> those that the asking node lacks
)

// answerPoll answers a poll from any node's console, including this one's.
func (c *Console) answerPoll(question []byte) []byte {
	var answer any
	var since int64
	var hashes []uint64
	var absences []resp.AgentAbsence
	switch {
	case len(question) == 0:
		return nil
	case question[0] == pollSample && json.Unmarshal(question[1:], &since) == nil:
		answer = c.sample(since)
	case question[0] == pollHeard && json.Unmarshal(question[1:], &hashes) == nil:
		answer = c.Server.HeardAgents(hashes)
	case question[0] == pollAbsences && json.Unmarshal(question[1:], &absences) == nil:
		answer = c.Server.ShareAbsences(absences)
	case question[0] == pollLoad:
		answer = c.userRates.current(c.Server.LoadByUser)
	case question[0] == pollDebug:
		answer = c.BugReport()
	default:
		return nil
	}
	encoded, _ := json.Marshal(answer) // cannot fail: the answers have only types that JSON can encode
	return encoded
}

// poll puts a question to all nodes, and returns the answers that arrive within timeout, by node id.
func poll[Answer any](c *Console, kind byte, question any, timeout time.Duration) map[string]Answer {
	body, _ := json.Marshal(question)
	answers := map[string]Answer{}
	for id, encoded := range c.Node.Poll(c.ctx, append([]byte{kind}, body...), timeout) {
		var answer Answer
		if json.Unmarshal(encoded, &answer) == nil {
			answers[id] = answer
		}
	}
	return answers
}
