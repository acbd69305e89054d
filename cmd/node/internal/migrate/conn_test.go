package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
	"holdfast/test/kit/harness"
)

// scripted starts a server that has a reply to some command lines, and says OK to all others.
func scripted(t *testing.T, replies map[string]string) Source {
	l, err := harness.Listen(func(nc net.Conn) {
		in := redis.NewConn(nc, 0, 0)
		for {
			words, err := redis.Strings(in.Receive())
			if err != nil {
				return
			}
			io.WriteString(nc, cmp.Or(replies[strings.Join(words, " ")], "+OK")+"\r\n")
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return Source{URL: flagvalue.URL{Address: l.Addr().String(), DB: -1}}
}

// A command outwaits a source that is not ready, also at its first connection, and a fault once it has begun to work.
func TestWhatIsTriedAgain(t *testing.T) {
	for _, c := range []struct {
		reply        string
		owned, again bool
	}{
		{"BUSY Redis is busy running a script", false, true},
		{"LOADING Redis is loading the dataset in memory", false, true},
		{"NOREPLICAS Not enough good replicas to write.", true, true},
		{"NOREPLICAS Not enough good replicas to write.", false, false},
		{"MISCONF Errors writing to the AOF file: No space left on device", true, false},
		{"CLUSTERDOWN Hash slot not served", true, false},
	} {
		for _, line := range []string{"INFO", "GET " + gateKey} {
			if line == "INFO" && !c.again { // Redis answers INFO despite these
				continue
			}
			cluster := scripted(t, map[string]string{"MIGRATION GET": "$0\r\n"})
			ctx, cancel := context.WithCancel(t.Context())
			m := &Migrator{
				Source: scripted(t, map[string]string{line: "-" + c.reply}), Cluster: keycopy.Server{URLs: []flagvalue.URL{cluster.URL}},
				Out: canceller(cancel), owned: c.owned,
			}
			err := m.run(ctx, func() error { return nil })
			if again := ctx.Err() != nil; err == nil || again != c.again {
				t.Errorf("%s to %s, owned %v: got %v and another attempt %v, want %v", c.reply, line, c.owned, err, again, c.again)
			}
			cancel()
		}
	}
}

// canceller ends a command when it announces another attempt.
type canceller context.CancelFunc

func (c canceller) Write(p []byte) (int, error) {
	c()
	return len(p), nil
}

// A server that cannot answer yet has not said no. So nothing that asks it may go on as if it had, or give up for good.
func TestNotReadyIsNoAnswer(t *testing.T) {
	probes := map[string]func(*Migrator) error{
		"INFO": func(m *Migrator) error { return m.connectSource(t.Context()) },
		"AUTH secret": func(m *Migrator) error {
			m.Source.URL.Password = "secret"
			return m.connectSource(t.Context())
		},
		"CLIENT LIST": func(m *Migrator) error { return m.checkClients(t.Context()) },
		"INFO commandstats": func(m *Migrator) error {
			_, err := m.writeCalls(t.Context())
			return err
		},
		"PUBSUB CHANNELS __sentinel__:*": func(m *Migrator) error {
			m.connectSource(t.Context())
			_, err := m.inspectRole(t.Context())
			return err
		},
		"WATCH " + gateKey: func(m *Migrator) error { return m.probe(t.Context()) },
		"GET " + gateKey: func(m *Migrator) error {
			_, err := Import{Target: keycopy.Server{URLs: []flagvalue.URL{m.Source.URL}}}.Check(t.Context())
			return err
		},
	}
	for line, probe := range probes {
		for _, code := range []string{"LOADING", "BUSY"} {
			m := &Migrator{Source: scripted(t, map[string]string{line: "-" + code + " not yet", askRecord: "-ERR unknown command"}), Out: io.Discard}
			err := probe(m)
			m.disconnect()
			if !strings.Contains(fmt.Sprint(err), code) || retry.IsFinal(err) {
				t.Errorf("%s to %s: got %v, want an error that is worth another attempt", code, line, err)
			}
		}
	}
}
