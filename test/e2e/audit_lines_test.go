package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// auditMark stands for a key, a value or a password, and must appear in no log.
const auditMark = "Kq7Zx0marked4Vw9Lp2Rt8Yb5Nc3Hd6F"

// auditLine is a line of the audit trail.
type auditLine struct {
	Audit                                     bool
	Msg, Action, User, Client, Agent, Outcome string
	With                                      map[string]any
	Each                                      []map[string]any
	Count                                     int
	Changed                                   *bool
	Time                                      time.Time
	server                                    *harness.Node // whose log has it
}

// details returns the details of each event for which a line stands, as far as it has them.
func (l auditLine) details() []map[string]any {
	if l.Each != nil {
		return l.Each
	}
	return slices.Repeat([]map[string]any{l.With}, max(l.Count, 1))
}

// isByClient reports whether a line is about a client of the test, and not about its set-up or the cluster's own changes.
func (l auditLine) isByClient() bool { return l.User != "default" && l.Msg != "cluster change" }

// auditedCluster is three nodes and an agent, whose logs are as quiet as they can be.
type auditedCluster struct {
	t              *testing.T
	cluster        *harness.Cluster
	leader, agent  *harness.Node
	follower       *harness.Node
	markers, users int
}

func newAuditedCluster(t *testing.T) *auditedCluster {
	a := &auditedCluster{t: t, cluster: suite.Start(t, "--log-level", "error")}
	var err error
	a.leader, err = a.cluster.Leader()
	must(t, err)
	a.follower = a.cluster.Others(a.leader)[0]
	wait.For(t, func() error {
		_, err := a.leader.Do("POLICY", "PRESET", "express")
		if err == nil {
			_, err = a.leader.Do("SESSION", "HISTORY", "nobody") // needs the latest cluster version and a complete index
		}
		return err
	})
	suite.Agree(t, a.cluster)
	a.agent = suite.StartAgent(t, a.cluster, 1, "--log-level", "error", "--http", suite.AgentHTTP(a.cluster))
	return a
}

// addUser adds an ACL user whose name is new and whose password is auditMark.
func (a *auditedCluster) addUser(rules string) string {
	a.users++
	name := fmt.Sprint("user", a.users)
	suite.MustDo(a.t, a.leader, append([]string{"ACL", "SETUSER", name, "on", ">" + auditMark}, strings.Fields(rules)...)...)
	return name
}

func (a *auditedCluster) logIn(at *harness.Node, user string) *harness.Conn {
	conn := suite.DialNode(a.t, at)
	suite.Do(a.t, conn, "AUTH", user, auditMark)
	return conn
}

func (a *auditedCluster) saveSession(user string) {
	a.markers++
	suite.MustDo(a.t, a.leader, "SET", fmt.Sprint("sess:", auditMark, a.markers), `{"passport":{"user":"`+user+`"}}`)
}

// lines returns the audit lines of all logs that satisfy keep, and checks that no log has auditMark.
func (a *auditedCluster) lines(keep func(auditLine) bool) (lines []auditLine) {
	for _, n := range append(slices.Clone(a.cluster.Nodes), a.agent) {
		for text := range strings.Lines(n.Log()) {
			if strings.Contains(text, auditMark[:12]) || strings.Contains(text, auditMark[20:]) {
				a.t.Fatalf("%s logs a key, a value or a password: %s", n, text)
			}
			line := auditLine{server: n}
			if json.Unmarshal([]byte(text), &line) == nil && line.Audit && keep(line) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// await returns the lines of a user with an action, once there is one.
func (a *auditedCluster) await(user, action string) (lines []auditLine) {
	a.t.Helper()
	wait.Until(a.t, "a line for "+action+" of "+user, func() bool {
		lines = a.lines(func(l auditLine) bool { return l.User == user && l.Action == action })
		return len(lines) > 0
	})
	return lines
}

// stop stops all processes, which makes them log their summaries.
func (a *auditedCluster) stop() {
	suite.Agree(a.t, a.cluster) // a follower records a script's commands when it applies the entry
	for _, n := range append([]*harness.Node{a.agent}, a.cluster.Nodes...) {
		if n.Running() {
			must(a.t, n.Stop())
		}
	}
}

// outcomeOf returns the outcome that an audit line must have, given what the client has got.
func outcomeOf(reply any, err error) string {
	if refusal, ok := reply.(harness.Error); ok {
		err = refusal
	}
	if err == nil {
		return "OK"
	}
	return strings.Fields(err.Error())[0]
}
