package agent

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/internal/agentproto"
)

func TestOpenChecksConfig(t *testing.T) {
	open := func(change func(*Config)) (*Agent, error) {
		config := Config{Nodes: []string{"n1:1"}, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler)}
		config.Dial = func(string, time.Duration) (net.Conn, error) { return nil, errors.New("connection refused") }
		change(&config)
		return Open(config)
	}
	for name, change := range map[string]func(*Config){
		"Timeout":  func(c *Config) { c.Timeout = -1 },
		"MaxBytes": func(c *Config) { c.MaxBytes = -1 },
	} {
		a, err := open(change)
		if err == nil {
			a.Close()
			t.Errorf("a negative %s is accepted", name)
		}
	}
	a, err := open(func(*Config) {})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if a.UserName() != "default" {
		t.Errorf("the user is %q, want default", a.UserName())
	}
	if _, err := open(func(c *Config) { c.MaxConns = -1 }); err == nil {
		t.Error("a negative MaxConns is accepted")
	}
}

// An operator who asks for an agent's health has sent no command.
func TestHealthNamesTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openAt(t, dialNode(t, func(kind, _ string) string {
			if kind == "REGISTER" {
				return "-CLUSTERDOWN " + outbox.ErrClosed.Error()
			}
			return opened()
		}))
		a.Write(t.Context(), []fsm.Request{{Calls: []fsm.Call{command("INCR n")}}}, 0)
		time.Sleep(10 * time.Second)
		const want = "the agent's writes fail: this node is shutting down"
		if err := a.Health().Err; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	})
}

// A node keeps the connection open after it has refused a dump.
func TestRefusedDumpEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const refusal = "-ERR 4 dumps are already in progress"
		a := openAt(t, dialNode(t, func(kind, _ string) string {
			if kind == "SYNC" {
				return refusal
			}
			return opened()
		}))
		dump, err := a.Dump(t.Context(), false, false)
		if err != nil {
			t.Fatal(err)
		}
		defer dump.Close()
		got, err := io.ReadAll(dump)
		if err != nil || strings.TrimSpace(string(got)) != refusal {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// The server of the agent would index its subscriptions with the kind.
func TestUnknownKindOfSubscription(t *testing.T) {
	e := wire.Encoder{Buf: []byte{byte(agentproto.EventMessage)}}
	e.String("source")
	e.Uint(1)
	e.Uint(agentproto.ToChanges + 1)
	e.String("news")
	e.String("x")
	l := &listener{User: &User{agent: &Agent{}}}
	if err := l.handleEvent(nil, e.Buf); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("got %v", err)
	}
}
