package resp

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/fsm/wire"
)

const outOfRange = "-ERR DB index is out of range\r\n"

func newStoreOfVersion4() *memoryStore {
	store := newMemoryStore()
	store.status.Version = fsm.Version4
	store.apply(fsm.Stamp(fsm.AppendEntry(nil, 1, 0, nil), fsm.Version4))
	return store
}

// unheardStore is a node that has yet to apply any CONFIG SET.
type unheardStore struct{ *memoryStore }

func (unheardStore) Setting(string) (string, bool) { return "", false }

func TestSelectAsksBeforeItRefuses(t *testing.T) {
	_, address := serve(t, DefaultConfig(), unheardStore{newStoreOfVersion4()})
	c := dial(t, address)
	c.want("+OK\r\n", "CONFIG", "SET", "databases", "29")
	c.want(outOfRange, "SELECT", "29")
	c.want("+OK\r\n", "SELECT", "28")
	c = dial(t, address)
	for _, line := range []string{"MULTI", "SELECT 28", "SELECT 29", "SET k v", "SELECT 20"} {
		c.do(strings.Fields(line)...)
	}
	c.want("*4\r\n+OK\r\n"+outOfRange+"+OK\r\n+OK\r\n", "EXEC")
	if info := c.do("INFO", "keyspace"); !strings.Contains(info, "db28:keys=1,") {
		t.Errorf("INFO keyspace: %q", info)
	}
}

// CONFIG SET runs after the commands for the keyspace, so SELECT must not claim that they went to a new database.
func TestSelectBesideConfigSet(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newStoreOfVersion4())
	c := dial(t, address)
	for _, line := range []string{"MULTI", "CONFIG SET databases 64", "SELECT 20", "SET k v"} {
		c.do(strings.Fields(line)...)
	}
	c.want("*3\r\n+OK\r\n"+outOfRange+"+OK\r\n", "EXEC")
	c.want("$1\r\nv\r\n", "GET", "k")
}

func TestSelectedDatabaseVanishes(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newStoreOfVersion4())
	c := dial(t, address)
	c.want("+OK\r\n", "CONFIG", "SET", "databases", "256")
	c.want(outOfRange, "SELECT", "256")
	c.want("+OK\r\n", "SELECT", "255")
	c.want("+OK\r\n", "CONFIG", "SET", "databases", "16")
	for _, line := range []string{"GET k", "SET k v", "WATCH k", "BLPOP q 0", "XREAD BLOCK 0 STREAMS s $", "EVAL return 0", "SELECT 255"} {
		c.want(outOfRange, strings.Fields(line)...)
	}
	c.want("+OK\r\n", "SELECT", "0")
}

// startingStore is a node that becomes ready at some time.
type startingStore struct {
	*memoryStore
	at time.Time
}

func (s startingStore) Ready() error {
	if time.Now().Before(s.at) {
		return errors.New("not yet")
	}
	return nil
}

func TestSelectAwaitsStartParameter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.Databases = 64
		_, l := serveInMemory(t, cfg, startingStore{newStoreOfVersion4(), time.Now().Add(time.Second)})
		c := l.dial(t)
		c.want(outOfRange, "SELECT", "64")
		c.want("+OK\r\n", "SELECT", "63")
	})
}

func TestRefusedDatabasesKeepThePassword(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newStoreOfVersion4())
	c := dial(t, address)
	for _, line := range []string{"CONFIG SET databases 64", "SELECT 63", "SET k v"} {
		c.want("+OK\r\n", strings.Fields(line)...)
	}
	if got := c.do("CONFIG", "SET", "requirepass", "secret", "databases", "16"); !strings.HasPrefix(got, "-ERR CONFIG SET failed") {
		t.Errorf("got %q", got)
	}
	dial(t, address).want("+PONG\r\n", "PING")
}

func TestDatabasesBelowVersion4(t *testing.T) {
	store := newMemoryStore()
	store.status.Version = fsm.Version3
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	c.want("+OK\r\n", "CONFIG", "SET", "databases", "16")
	if got := c.do("CONFIG", "SET", "databases", "17"); !strings.Contains(got, "need cluster version 4, and the cluster runs version 3") {
		t.Errorf("got %q", got)
	}
	calls := callsOfLines("GET k")
	calls[0].DB = 16
	a := dialAgent(t, address, "", "")
	got := a.replies(a.ask("READ", func(e *wire.Encoder) {
		e.Bool(false)
		e.Uint(1)
		fsm.AppendCalls(e, calls)
	}))
	if got+"\r\n" != outOfRange {
		t.Errorf("an agent's read: %q", got)
	}
}
