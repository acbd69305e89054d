package migrate

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
)

func scriptedServer(t *testing.T, replies map[string]string) keycopy.Server {
	return keycopy.Server{URLs: []flagvalue.URL{scripted(t, replies).URL}}
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s", len(text), text) }

// askRecord is the command line with which an import asks a server for its migration record.
const askRecord = "AGENT MIGRATION "

var switchedRecord = status.Migration{Owner: "o", Phase: status.Switched, ID: "id", Source: "redis://old:6379"}

// An import does not take a record or a gate that it cannot read for the absence of a migration.
func TestImportThatCannotTell(t *testing.T) {
	for _, test := range []struct {
		name, record, gate string
		allowStale         bool
		want               string
	}{
		{"the source has no gate", switchedRecord.String(), "$-1", false, "<nil>"},
		{"the source hides its gate", switchedRecord.String(), "-NOPERM no", false, "may not read the key"},
		{"the operator insists", switchedRecord.String(), "-NOPERM no", true, "<nil>"},
		{"the target has never switched", "", "-NOPERM no", false, "<nil>"},
		{"the target's record is of a later release", "o unheard-of", "$-1", false, "malformed record"},
	} {
		_, err := Import{
			Source:    scriptedServer(t, map[string]string{askRecord: "-ERR unknown command", "GET " + gateKey: test.gate}),
			Target:    scriptedServer(t, map[string]string{askRecord: bulk(test.record)}),
			Databases: []int{0}, AllowStale: test.allowStale,
		}.Check(t.Context())
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

// Clients that cannot be listed do not count as absent.
func TestClientsThatCannotBeListed(t *testing.T) {
	var out strings.Builder
	m := &Migrator{Out: &out, record: switchedRecord, Options: Options{Discard: true}}
	m.Cluster = scriptedServer(t, map[string]string{
		"MIGRATION CLIENTS": bulk(""), "FUNCTION LIST": "*0",
		"INFO raft": bulk("raft_peer0:id=n2,reachable=1,clock_skew_ms=0\r\nraft_peer1:id=n3,reachable=0,clock_skew_ms=\r\n"),
	})
	if err := m.checkUnused(t.Context()); !strings.Contains(fmt.Sprint(err), "may have agents: n3.") {
		t.Errorf("an abort after the switch: %v", err)
	}
	if err := m.checkAgents(t.Context()); err != nil || !strings.Contains(out.String(), "are not checked: n3.") {
		t.Errorf("the check of the agents: %v, and it says %q", err, &out)
	}
	m.disconnect()

	m.Cluster = scriptedServer(t, map[string]string{"MIGRATION CLIENTS": "-NOPERM no", "MIGRATION AGENTS": bulk("")})
	defer m.disconnect()
	if err := m.checkDirectClients(t.Context()); !strings.Contains(fmt.Sprint(err), "NOPERM") {
		t.Errorf("a user who may not list the clients: %v", err)
	}
}
