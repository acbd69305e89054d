package e2e

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// A refusal counts once, whether the agent, its node or the keyspace decides it, and every node's status has it.
func TestStatusNamesRefusedCommands(t *testing.T) {
	t.Parallel()
	c := suite.Start(t)
	leader, err := c.Leader()
	must(t, err)
	used, asked := c.Others(leader)[0], c.Others(leader)[1]
	suite.MustDo(t, leader, strings.Fields("ACL SETUSER shop on >word ~shop:* +@all -@dangerous +info +role -client|tracking")...)
	agent, err := c.StartAgentAt(used, "--nearest", "no")
	must(t, err)
	defer agent.Kill()
	send := func(to *harness.Node) {
		var commands [][]string
		for _, line := range []string{
			"AUTH shop word", "KEYS hush*", "CONFIG GET notify-keyspace-events", "CLIENT LIST", "MULTI", "FLUSHDB", "EXEC",
			"EVAL redis.call('FLUSHALL') 0", "EVAL_RO redis.call('TTL','hush') 0", "SET sess:hush hush", "PUBLISH hush hush",
		} {
			commands = append(commands, strings.Fields(line))
		}
		_, err := suite.DialNode(t, to).Pipeline(commands...)
		must(t, err)
	}
	send(agent)
	send(agent)
	awaitAnswer(t, asked, "status", 0, "Healthy")
	send(leader)
	for _, n := range c.Nodes {
		awaitAnswer(t, n, "status", 0, `The ACL user "shop" was refused KEYS`, "refused CONFIG GET", "refused CLIENT LIST", "refused FLUSHDB",
			"refused FLUSHALL", "refused TTL on a key", "refused SET on a key", "refused PUBLISH on a channel")
	}
	awaitAnswer(t, asked, "may-stop", 0)
	awaitMetrics(t, asked, `holdfast_health{cause="commands_refused",level="warning",member=""} 1`)
	_, err = suite.Fetch("http://"+used.HTTP+"/readyz", http.StatusOK)
	must(t, err)

	view := func() string {
		text, err := suite.Fetch("http://"+asked.HTTP+"/api/v1/cluster", http.StatusOK)
		must(t, err)
		return text
	}
	if strings.Contains(view(), "hush") {
		t.Errorf("the status shows an argument: %s", view())
	}
	awaitAnswer(t, asked, "status", 0, "it would show other applications' session ids", "give it a database of its own")
	if strings.Contains(view(), "SETUSER") {
		t.Errorf("the status advises a grant: %s", view())
	}
	suite.MustDo(t, leader, strings.Fields("ACL SETUSER shop +keys +flushdb ~* &*")...)
	wait.For(t, func() error {
		granted := regexp.MustCompile(`refused (KEYS|FLUSHDB|\w+ on a)`).FindString(view())
		if granted != "" {
			return fmt.Errorf("the status still says %q", granted)
		}
		return nil
	})
	awaitAnswer(t, asked, "status", 0, "refused FLUSHALL")
	suite.MustDo(t, leader, "ACL", "DELUSER", "shop")
	awaitAnswer(t, asked, "status", 0, "Healthy")
}

// A library's handshake, the tools and the console raise no finding, although they are denied commands.
func TestProbesAreNoRefusals(t *testing.T) {
	t.Parallel()
	c := clusterOf(t, harness.Config{Binary: suite.Binary, Nodes: 1})
	must(t, c.Start())
	node := c.Nodes[0]
	suite.MustDo(t, node, strings.Fields("ACL SETUSER shop on >word ~shop:* +@read +echo")...)
	suite.MustDo(t, node, "SET", "other", "1")
	agent := suite.StartAgent(t, c, 1)
	commands := [][]string{{"AUTH", "shop", "word"}}
	ofTools := []string{"POLICY LIST", "CLIENT NO-TOUCH ON", "CONFIG GET maxmemory-policy", "CONFIG GET proto-max-bulk-len"}
	for _, line := range append(ofTools, dotnetToServer...) {
		commands = append(commands, strings.Fields(line))
	}
	for range 3 {
		for _, server := range []*harness.Node{node, agent} {
			_, err := suite.DialNode(t, server).Pipeline(commands...)
			must(t, err)
		}
		_, err := suite.Fetch("http://shop:word@"+node.HTTP+"/api/v1/keys", http.StatusOK)
		must(t, err)
	}
	must(t, lacks(fmt.Sprint(suite.MustDo(t, node, "ACL", "LOG", "100")), []string{"config|get", "object other"}))
	view, err := suite.Fetch("http://"+node.HTTP+"/api/v1/cluster", http.StatusOK)
	must(t, err)
	if strings.Contains(view, "commands_refused") {
		t.Error(view)
	}
}
