package resp

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// auditedServer is a node in virtual time whose log the test reads.
type auditedServer struct {
	*Server
	listener *memoryListener

	mu   sync.Mutex
	text strings.Builder
}

func (a *auditedServer) Write(line []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.text.Write(line)
}

// networkListener makes its connections differ from the console's, which have no lines.
type networkListener struct{ net.Listener }

type networkConn struct{ net.Conn }

func (networkConn) LocalAddr() net.Addr { return &net.TCPAddr{} }

func (l networkListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return networkConn{nc}, err
}

func serveAudited(t *testing.T, node Node, store *memoryStore) *auditedServer {
	cfg := DefaultConfig()
	cfg.ProtectedMode = false
	store.status.Version, store.status.MaxStaged = fsm.LatestVersion, 8<<20
	a := &auditedServer{listener: newMemoryListener()}
	a.Server = New(cfg, node, slog.New(slog.NewJSONHandler(a, nil)))
	store.listener = a.Server
	go a.Serve(networkListener{a.listener})
	t.Cleanup(func() {
		a.Close()
		time.Sleep(time.Minute)
	})
	return a
}

// want checks the outcomes and details of the lines with an action.
func (a *auditedServer) want(t *testing.T, action string, want ...string) {
	t.Helper()
	synctest.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	var got []string
	for text := range strings.Lines(a.text.String()) {
		var line struct {
			Action, Outcome, Reason string
			With                    map[string]any
		}
		if json.Unmarshal([]byte(text), &line) == nil && line.Action == action {
			got = append(got, strings.TrimSpace(fmt.Sprint(line.Outcome, " ", line.With, " ", line.Reason)))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has the lines %q, want %q", action, got, want)
	}
}

func TestAuditOfScripts(t *testing.T) {
	const swap, exceed = "redis.call('SWAPDB', 1, 2) redis.pcall('SWAPDB', 1, 99) ", "string.rep('x', 2^30)"
	const refused = "ERR map[script:true]"
	for outcome, scripts := range map[string][][]string{
		"OK":     {{swap}, {swap + "error('no rollback')"}, {swap, "return 1"}},
		"UNDONE": {{swap + exceed}, {swap, exceed}},
	} {
		for _, sources := range scripts {
			synctest.Test(t, func(t *testing.T) {
				store := newMemoryStore()
				a := serveAudited(t, store, store)
				c := a.listener.dial(t)
				if len(sources) > 1 {
					c.do("MULTI")
				}
				for _, source := range sources {
					c.do("EVAL", source, "0")
				}
				c.do("EXEC")
				a.want(t, "swapdb", outcome+" map[dbs:1 2 script:true]", refused)
			})
		}
	}
}

// A node watches the scripts of an agent that has just moved away, but leaves their lines to the node that has received them.
func TestAuditOfScriptAtAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		a := serveAudited(t, store, store)
		script := fsm.Request{Calls: callsOfLines("EVAL redis.call('FLUSHALL') 0")}
		registerAgent(a.listener.dial(t), "", "").write(script)
		script.Client = "127.0.0.1:1" + viaAgent + "10.0.0.9:2"
		store.Write(t.Context(), []fsm.Request{script}, 1)
		a.want(t, "flushall", "OK map[script:true]")

		a.scriptSenders.add("10.0.0.9:3", true) // the other node has failed
		store.Write(t.Context(), []fsm.Request{script}, 1)
		a.want(t, "flushall", "OK map[script:true]", "OK map[resent:true script:true]")
	})
}

func TestAuditOfCommandsWithoutEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		a := serveAudited(t, store, store)
		c := a.listener.dial(t)
		c.do("POLICY", "PRESET", "express")
		store.finishJobs()
		for i := range 1000 {
			c.want(":0\r\n", "CLIENT", "UNBLOCK", fmt.Sprint(1_000_000+i))
		}
		c.want(":0\r\n", "SESSION", "REVOKE", "USER", "ada", "BLOCK", "1s") // the block is a change
		a.Close()
		if log := a.text.String(); strings.Count(log, "client|unblock") != 101 || strings.Count(log, `"changed":false`) != 101 {
			t.Errorf("the log has %d lines, and ends with %s", strings.Count(log, "\n"), log[len(log)-500:])
		}
	})
}

// A write whose connection ends while it commits still has its outcome.
func TestAuditOutlastsConnection(t *testing.T) {
	for action, lines := range map[string]string{
		"flushall": "FLUSHALL\r\n", "config|set": "CONFIG SET timeout 9\r\n", "script|flush": "MULTI\r\nSCRIPT FLUSH\r\nEXEC\r\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			store := newMemoryStore()
			store.writePermits = make(chan struct{})
			a := serveAudited(t, store, store)
			c := a.listener.dial(t)
			c.send(lines)
			go io.Copy(io.Discard, c)
			synctest.Wait()
			a.clients.all()[0].kill()
			time.Sleep(outcomeGrace / 2)
			close(store.writePermits)
			a.want(t, action, map[bool]string{false: "OK map[]", true: "OK map[settings:timeout 9]"}[action == "config|set"])
		})
	}
}

// unsettledStore loses its leader after each write.
type unsettledStore struct{ *memoryStore }

func (unsettledStore) Settle(context.Context) error { return errUnfinished }

func TestAuditOfChangeThatHasNotSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		a := serveAudited(t, unsettledStore{store}, store)
		a.listener.dial(t).want(string(errorReply(errUnfinished)), "CONFIG", "SET", "timeout", "9")
		a.want(t, "config|set", "OK map[settings:timeout 9]")
	})
}

// laggingStore is a follower that applies an entry only when somebody waits for it.
type laggingStore struct {
	*memoryStore
	lagging []fsm.Request
}

func (s *laggingStore) Write(_ context.Context, group []fsm.Request, _ int) ([]fsm.Reply, error) {
	request := group[0]
	request.Calls = []fsm.Call{{Args: cloneArgs(request.Calls[0].Args)}}
	s.lagging = append(s.lagging, request)
	return []fsm.Reply{fsm.OK}, nil
}

func (s *laggingStore) AwaitChanged(ctx context.Context) error {
	_, err := s.memoryStore.Write(ctx, s.lagging, 1<<20)
	return err
}

func TestAuditOfScriptBeforeStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		a := serveAudited(t, &laggingStore{memoryStore: store}, store)
		a.listener.dial(t).want("+OK\r\n", "EVAL", "return redis.call('FLUSHALL')", "0")
		if err := a.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.want(t, "flushall", "OK map[script:true]")
	})
}

// serveCrowd serves a user who has more sessions than a revoke ends without a job.
func serveCrowd(t *testing.T) (*auditedServer, *memoryStore, *testClient) {
	store := newMemoryStore()
	a := serveAudited(t, store, store)
	c := a.listener.dial(t)
	c.want("+OK\r\n", "POLICY", "PRESET", "express")
	c.do("EVAL", `for i = 1, 5001 do redis.call('SET', 'sess:' .. i, '{"passport":{"user":"crowd"}}') end`, "0")
	store.finishJobs()
	return a, store, c
}

// finishJobs applies the entries with which a leader advances jobs.
func (s *memoryStore) finishJobs() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 100 {
		s.apply(fsm.Stamp(fsm.AppendEntry(nil, fsm.Millis(time.Now().UnixMilli()), 1, nil), fsm.LatestVersion))
	}
}

// A large revoke has one line, with its end, whoever is still waiting for that.
func TestAuditOfLargeRevoke(t *testing.T) {
	begin := fsm.Request{Calls: callsOfLines("SESSION REVOKE JOB 0 USER crowd")}
	poll := fsm.Request{Calls: callsOfLines("SESSION REVOKE JOB 1")}
	const ended = "OK map[affected:5001 job:1 user:crowd]"
	synctest.Test(t, func(t *testing.T) { // the agent asks for the result
		a, store, c := serveCrowd(t)
		agent := registerAgent(c, "", "")
		agent.write(begin)
		a.want(t, "session|revoke")
		store.finishJobs()
		agent.write(poll)
		time.Sleep(time.Second)
		a.want(t, "session|revoke", ended)
	})
	synctest.Test(t, func(t *testing.T) { // the node stops
		a, _, c := serveCrowd(t)
		registerAgent(c, "", "").write(begin)
		a.Shutdown(t.Context())
		a.want(t, "session|revoke", "UNCERTAIN map[job:1 user:crowd] the revoke had begun, and this node stopped before it saw the end")
	})
	synctest.Test(t, func(t *testing.T) { // it has begun at another node
		a, store, c := serveCrowd(t)
		store.Write(t.Context(), []fsm.Request{begin}, 1)
		agent := registerAgent(c, "", "")
		agent.write(poll)
		store.finishJobs()
		agent.write(poll)
		agent.write(poll)
		a.want(t, "session|revoke", "OK map[affected:5001 job:1 resent:true]")
	})
	synctest.Test(t, func(t *testing.T) { // the client is gone
		a, store, c := serveCrowd(t)
		c.send("SESSION REVOKE USER crowd\r\n")
		synctest.Wait()
		store.mu.Lock()
		store.writePermits = make(chan struct{})
		store.mu.Unlock()
		a.clients.all()[0].kill()
		time.Sleep(time.Minute)
		close(store.writePermits)
		store.finishJobs()
		time.Sleep(time.Second)
		a.want(t, "session|revoke", ended)
	})
}

func TestAuditOfStagedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		a := serveAudited(t, store, store)
		agent := registerAgent(a.listener.dial(t), "", "")
		a.listener.dial(t).want("+OK\r\n", "CONFIG", "SET", "maxmemory", "32mb")
		for number := range uint64(2) {
			agent.write(fsm.Request{Multi: true, Stage: fsm.Stage{Number: number + 1}, Calls: callsOfLines("SET k v", "SWAPDB 1 2")})
		}
		agent.write(fsm.Request{Multi: true, Stage: fsm.Stage{Number: 1}}) // discards it
		a.want(t, "swapdb")
		agent.write(fsm.Request{Multi: true, Stage: fsm.Stage{Number: 2, Parts: 1}})
		a.want(t, "swapdb", "OK map[dbs:1 2]")
	})
}
