package resp

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/status"
	"holdfast/fsm"
)

// memberStore is one of several nodes that share a memoryStore.
type memberStore struct {
	distantStore
	id string
}

func (s memberStore) Status() Status {
	now := s.memoryStore.Status()
	now.NodeID = s.id
	return now
}

// givenSite is a cluster whose nodes start one at a time.
type givenSite struct {
	t      *testing.T
	store  *memoryStore
	server *Server // the node that has started last
	admin  *testClient
}

func newGivenSite(t *testing.T, version fsm.Version) *givenSite {
	store := newMemoryStore()
	store.status.Version, store.isNew = version, true
	store.status.Members = append(store.status.Members, status.Member{ID: "n2"}, status.Member{ID: "n3"})
	store.Write(t.Context(), []fsm.Request{requestOf(serverCall(lineOf("ACL", "SETUSER", "admin", "on", ">admin", "+@all")))}, 1)
	return &givenSite{t: t, store: store}
}

func (s *givenSite) start(id string, cfg Config) {
	if s.server != nil {
		s.server.Close()
	}
	server, l := serveInMemory(s.t, cfg, memberStore{distantStore{s.store, time.Millisecond}, id})
	time.Sleep(time.Second)
	s.server, s.admin = server, l.dial(s.t)
	s.admin.want("+OK\r\n", "AUTH", "admin", "admin")
}

func withPassword(password string) Config {
	cfg := DefaultConfig()
	cfg.RequirePass = password
	return cfg
}

// A step is NODE=REQUIREPASS for a start, or else a command.
func TestRequirePassAtStart(t *testing.T) {
	for _, test := range []struct {
		name, steps, want string
		ignored           bool // the node that has started last reports its setting
	}{
		{"the first node gives its password to all", "n1=a; n2=", "a", false},
		{"a changed setting takes effect", "n1=a; n2=a; n1=b", "b", false},
		{"an unchanged setting undoes nothing", "n1=a; n2=a; n1=b; n2=a", "b", true},
		{"a changed setting replaces a command's password", "n1=a; CONFIG SET requirepass b; n1=c", "c", false},
		{"a restart keeps a command's password", "n1=a; CONFIG SET requirepass b; n1=a", "b", true},
		{"a rotation keeps both passwords", "n1=a; ACL SETUSER default >b; n1=b", "a b", false},
		{"a new node changes nothing", "n1=a; n2=b", "a", true},
		{"a removed setting opens nothing", "n1=a; n1=", "a", false},
		{"an emptied setting removes the password", `n1=a; n2=a; n1=""`, "", false},
		{"an empty setting keeps a command's password", `n1=""; CONFIG SET requirepass a; n1=""`, "a", false},
		{"an added setting closes the cluster", "n1=; ACL SETUSER default nopass; n1=a", "a", false},
		{"an added setting replaces a command's password", "n1=; CONFIG SET requirepass a; n1=b", "b", false},
		{"a setting that returns closes the cluster", "n1=a; n2=b; ACL SETUSER default nopass; n1=; n1=a", "a", false},
		{"a rollout is rolled back", "n1=a; n2=a; n1=b; n1=a", "a", false},
		{"the operator goes back to a command's password", "n1=a; n2=a; CONFIG SET requirepass b; CONFIG SET requirepass c; n1=b", "b", false},
		{"a restore has left the password out", "n1=a; CONFIG SET requirepass b; ACL SETUSER default resetpass; n1=b", "", true},
		{"a node has missed a rotation", "n1=a; n2=a; n1=b; n1=c; n2=b", "c", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newGivenSite(t, fsm.LatestVersion)
				s.follow(test.steps)
				s.wantPasswords(test.want)
				if got := s.server.IgnoredSettings(); (len(got) > 0) != test.ignored {
					t.Errorf("the node reports %q", got)
				}
			})
		})
	}
}

func (s *givenSite) follow(steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		if id, password, isStart := strings.Cut(step, "="); isStart {
			cfg := withPassword(strings.Trim(password, `"`))
			cfg.EmptiesPassword = password == `""`
			s.start(id, cfg)
		} else {
			s.admin.want("+OK\r\n", strings.Fields(step)...)
		}
	}
}

func (s *givenSite) wantPasswords(list string) {
	s.t.Helper()
	var want []string
	for password := range strings.FieldsSeq(list) {
		want = append(want, fsm.PasswordHash(password))
	}
	if user := s.store.Users().Get("default"); user == nil || !user.Enabled || !user.Unrestricted() || !slices.Equal(user.Passwords, want) {
		s.t.Errorf("got %v, want the passwords %s", user, list)
	}
}

func TestRequirePassDuringUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGivenSite(t, fsm.Version8)
		s.follow("n1=a; n2=a; n1=b; n2=a")
		s.wantPasswords("b")
	})
}

// While a node commits its new password, it accepts neither the previous one, nor loses a client's concurrent change.
func TestRequirePassInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGivenSite(t, fsm.LatestVersion)
		s.follow("n1=a")
		slow := memberStore{distantStore{s.store, 2 * time.Second}, "n1"}
		_, l := serveInMemory(t, withPassword("b"), slow)
		c := l.dial(t)
		c.do("AUTH", "a")
		if got := c.do("DBSIZE"); !strings.HasPrefix(got, "-NOAUTH") {
			t.Errorf("with the previous password: got %q", got)
		}
		time.Sleep(time.Minute)

		serveInMemory(t, withPassword("c"), slow)
		time.Sleep(time.Second)
		s.follow("ACL SETUSER default -flushall")
		time.Sleep(time.Minute)
		if user := s.store.Users().Get("default"); user.Unrestricted() || !hasPassword(user, "c") {
			t.Errorf("got %v", user)
		}
	})
}

func TestACLLoadKeepsRequirePass(t *testing.T) {
	for _, test := range []struct{ line, reply, want string }{
		{"", "+OK", "b"},
		{"user default on >c ~* &* +@all", "+OK", "c"},
		{"user default on >a ~* &* +@all", "-ERR the ACL file would replace requirepass", "b"},
		{"user default on nopass ~* &* +@all", "-ERR the ACL file would replace requirepass", "b"},
	} {
		cfg := withPassword("b")
		cfg.ACLFile = filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(cfg.ACLFile, []byte("user admin on >admin +@all\n"+test.line), 0o600); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			s := newGivenSite(t, fsm.LatestVersion)
			s.follow("n1=a")
			s.start("n1", cfg)
			if got := s.admin.do("ACL", "LOAD"); !strings.HasPrefix(got, test.reply) {
				t.Errorf("%q: got %q", test.line, got)
			}
			s.wantPasswords(test.want)
		})
	}
}

// Each parameter that CONFIG SET can change follows a changed flag, and is reported while it overrides an unchanged one.
func TestOverriddenFlags(t *testing.T) {
	for _, test := range []struct {
		flag, parameter, override, want string
		change                          func(*Config)
	}{
		{"max-clients", "maxclients", "7", "9", func(c *Config) { c.MaxClients = 9 }},
		{"idle-timeout", "timeout", "70", "90", func(c *Config) { c.IdleTimeout = 90 * time.Second }},
		{"keep-alive", "tcp-keepalive", "70", "90", func(c *Config) { c.KeepAlive = 90 * time.Second }},
		{"max-bulk-bytes", "proto-max-bulk-len", "2mb", "4096", func(c *Config) { c.MaxBulkBytes = 4096 }},
		{"protected-mode", "protected-mode", "no", "yes", func(c *Config) { c.ProtectedMode = true }},
		{"pubsub-soft-time", outputLimits, "pubsub 1mb 1mb 1", " 9", func(c *Config) { c.PubSubSoftTime = 9 * time.Second }},
		{"maxmemory", "maxmemory", "1gb", "1073741824", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, cfg := newGivenSite(t, fsm.LatestVersion), DefaultConfig()
			cfg.ProtectedMode = false
			s.start("n1", cfg)
			s.admin.want("+OK\r\n", "CONFIG", "SET", test.parameter, test.override)
			if got := s.server.IgnoredSettings(); len(got) > 0 {
				t.Errorf("without the flag, the node reports %q", got)
			}
			cfg.Given = []string{test.flag}
			if test.change != nil {
				test.change(&cfg)
			}
			s.start("n1", cfg)
			if got := s.admin.do("CONFIG", "GET", test.parameter); !strings.HasSuffix(got, test.want+"\r\n") {
				t.Errorf("after a start with --%s: got %q, want %s", test.flag, got, test.want)
			}
			s.admin.want("+OK\r\n", "CONFIG", "SET", test.parameter, test.override)
			s.start("n1", cfg)
			if got := s.server.IgnoredSettings(); len(got) != 1 || !strings.HasPrefix(got[0], "--"+test.flag+" is not in effect") {
				t.Errorf("with an unchanged --%s, the node reports %q", test.flag, got)
			}
		})
	}
}

// A parameter that starts from Config and that CONFIG SET can change needs a row in overridableFlags.
func TestEveryOverridableFlagIsKnown(t *testing.T) {
	changed := DefaultConfig()
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		switch value := reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index); {
		case field.Type == reflect.TypeFor[time.Duration]():
			value.SetInt(value.Int() + int64(time.Second))
		case value.CanInt():
			value.SetInt(value.Int() + 1<<10)
		case value.Kind() == reflect.Bool:
			value.SetBool(!value.Bool())
		}
	}
	a, b := New(DefaultConfig(), newMemoryStore(), slog.New(slog.DiscardHandler)), New(changed, newMemoryStore(), slog.New(slog.DiscardHandler))
	defer a.Close()
	defer b.Close()
	for _, p := range parameters {
		isListed := slices.ContainsFunc(overridableFlags, func(o overridableFlag) bool { return o.parameter == p.name })
		if hasFlag := p.kind == replicated && p.value(a) != p.value(b); hasFlag != isListed {
			t.Errorf("%s follows Config: %v, and is in overridableFlags: %v", p.name, hasFlag, isListed)
		}
	}
}
