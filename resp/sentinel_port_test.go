package resp

import (
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"holdfast/test/kit/wait"
)

func serveSentinel(t *testing.T, s *Server) string {
	t.Helper()
	wait.Until(t, "the node takes clients", func() bool { return len(s.placement.current()) == 1 })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.ServeSentinel(l) // until the test closes the server
	return l.Addr().String()
}

func TestSentinelPortAnswersAsRedis(t *testing.T) {
	master := startRedis(t)
	sentinel := startSentinel(t, master)
	for _, emulates := range []bool{false, true} {
		cfg := DefaultConfig()
		cfg.EmulateCluster = emulates
		store := newMemoryStore()
		store.status.Members[0].Client = master
		s, _ := serve(t, cfg, store)
		address := serveSentinel(t, s)
		ours, theirs := dial(t, address), dial(t, sentinel)

		const whole = `(?s).+`
		for _, test := range []struct{ command, compared string }{
			{"ROLE", whole}, {"PING", whole}, {"INFO sentinel", whole}, {"INFO replication", whole},
			{"INFO", `# \w+|redis_mode:\w+`}, {"INFO everything", `# \w+`},
			{"GET k", whole}, {"SET k v", whole}, {"SELECT 0", whole}, {"MULTI", whole}, {"CLUSTER NODES", whole}, {"CONFIG GET port", whole},
			{"COMMAND INFO get", whole}, {"COMMAND DOCS get", whole}, {"COMMAND GETKEYS get k", whole},
			{"CLIENT SETNAME redisinsight-1", whole}, {"SENTINEL MASTERS", `mymaster`}, {"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", whole},
			{"HELLO 3", `(?s)^%\d+|mode.*`}, {"ROLE", whole}, {"SUBSCRIBE +switch-master", whole},
		} {
			args, part := strings.Fields(test.command), regexp.MustCompile(test.compared)
			got, want := part.FindAllString(ours.do(args...), -1), part.FindAllString(theirs.do(args...), -1)
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", test.command, got, want)
			}
		}
		known := strings.Fields(theirs.do("COMMAND", "LIST") + " quit client|setinfo") // Redis 7.0 lacks these two
		for _, name := range regexp.MustCompile(`[a-z|-]+`).FindAllString(ours.do("COMMAND", "LIST"), -1) {
			if !slices.Contains(known, name) {
				t.Errorf("a Sentinel has no %s", name)
			}
		}
		_, port, _ := net.SplitHostPort(address)
		if got := ours.do("INFO", "server"); !strings.Contains(got, "tcp_port:"+port) {
			t.Errorf("at %s, INFO has %q", address, got)
		}
	}
}

func TestSentinelPortWithoutMaster(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	port := serveSentinel(t, s)
	s.usePlaces(100, nil) // in a later term than the store's
	if got, err := io.ReadAll(dial(t, port)); len(got) > 0 || err != nil {
		t.Errorf("got %q, %v, want the connection's end", got, err)
	}
	if got := dial(t, address).do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"); got != "$-1\r\n" {
		t.Errorf("the client port names %q", got)
	}
}

func TestSentinelPortSharesUsersAndLimits(t *testing.T) {
	cfg := DefaultConfig()
	cfg.RequirePass = "secret"
	cfg.MaxClients = 2
	s, address := serve(t, cfg, newMemoryStore())
	port := serveSentinel(t, s)
	admin, client, third := dial(t, address), dial(t, port), dial(t, port)
	for _, step := range []struct {
		from          *testClient
		command, want string
	}{
		{admin, "AUTH secret", "+OK"},
		{admin, "ACL SETUSER app on >word +@all -role", "+OK"},
		{client, "SENTINEL MYID", "-NOAUTH"},
		{client, "AUTH app word", "+OK"},
		{client, "SENTINEL MYID", "$40"},
		{client, "ROLE", "-NOPERM"},
		{client, "SHUTDOWN", "-ERR unknown command"},
		{client, "CLIENT KILL TYPE normal", "-ERR unknown subcommand"},
		{third, "AUTH secret", "-ERR max number of clients"},
	} {
		if got := step.from.do(strings.Fields(step.command)...); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got %q, want %s", step.command, got, step.want)
		}
	}
}
