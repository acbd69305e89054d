package resp

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
)

// During an upgrade no setting of memory changes: nodes of the earlier version would keep keys that the
// others delete.
func TestMemorySettingsNeedAllNodes(t *testing.T) {
	store := newMemoryStore()
	_, address := serve(t, DefaultConfig(), store)
	c := dial(t, address)
	for _, test := range []struct {
		known       bool
		value, want string
	}{
		{false, "1gb", "-ERR CONFIG SET failed (possibly related to argument 'maxmemory') - a node of an earlier version"},
		{false, "0", "+OK"}, // no change
		{true, "1gb", "+OK"},
		{false, "1024mb", "+OK"},
		{false, "0", "-ERR"},
	} {
		store.mu.Lock()
		store.status.LimitsMemory = test.known
		store.mu.Unlock()
		if got := c.do("CONFIG", "SET", "maxmemory", test.value); !strings.HasPrefix(got, test.want) {
			t.Errorf("to %s, all nodes know it: %v: got %q, want %q", test.value, test.known, got, test.want)
		}
	}
}

// A node that has just started hears of the others a moment later.
func TestMemorySettingsAfterStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newMemoryStore()
		_, l := serveInMemory(t, DefaultConfig(), store)
		know := func(known bool) {
			store.mu.Lock()
			store.status.LimitsMemory = known
			store.mu.Unlock()
		}
		know(false)
		time.AfterFunc(50*time.Millisecond, func() { know(true) })
		l.dial(t).want("+OK\r\n", "CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
	})
}

// INFO shows the limit that is in force.
func TestMemoryLimitInInfo(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	c.want("+OK\r\n", "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "volatile-ttl")
	_, fields := infoNames(c.do("INFO", "memory"))
	if fields["maxmemory"] != "3145728" || fields["maxmemory_human"] != "3.00M" || fields["maxmemory_policy"] != "volatile-ttl" {
		t.Errorf("got %s, %s, %s", fields["maxmemory"], fields["maxmemory_human"], fields["maxmemory_policy"])
	}
}

// newerParameters are those that came after Redis 7.0.
var newerParameters = []string{"cluster-announce-human-nodename", "hide-user-data-from-log", "lazyexpire-nested-arbitrary-keys",
	"locale-collate", "max-new-connections-per-cycle", "max-new-tls-connections-per-cycle", "set-max-listpack-entries",
	"set-max-listpack-value", "tls-auth-clients-user"}

// A setting on which a program could rely is refused if it would have no effect.
func TestIneffectiveSettingsAreRefused(t *testing.T) {
	_, address := serve(t, DefaultConfig(), newMemoryStore())
	c := dial(t, address)
	for name, value := range map[string]string{
		"notify-keyspace-events": "Em", "cluster-announce-ip": "192.0.2.1", "slave-priority": "0", "hide-user-data-from-log": "yes",
	} {
		if got := c.do("CONFIG", "SET", name, value); !strings.HasPrefix(got, "-ERR CONFIG SET failed") {
			t.Errorf("%s %s: got %q", name, value, got)
		}
	}
}

// Every parameter of Redis is here, with the same checks. What Redis accepts, this server accepts as well, or it says why not.
func TestParametersOfRedis(t *testing.T) {
	_, ours := serve(t, DefaultConfig(), newMemoryStore())
	a, b := dial(t, startRedis(t)), dial(t, ours)
	parametersOf := func(c *testClient) map[string]string {
		words := regexp.MustCompile(`\$\d+\r\n(.*)\r\n`).FindAllStringSubmatch(c.do("CONFIG", "GET", "*"), -1)
		values := map[string]string{}
		for i := 0; i+1 < len(words); i += 2 {
			values[words[i][1]] = words[i+1][1]
		}
		return values
	}
	theirs, here := parametersOf(a), parametersOf(b)
	own := []string{SentinelNames, fsm.SessionHistorySetting}
	for name := range here {
		if _, known := theirs[name]; !known && !slices.Contains(newerParameters, name) && !isLimit(name) && !slices.Contains(own, name) {
			t.Errorf("Redis has no parameter %s", name)
		}
	}
	for name, standard := range theirs {
		value, known := here[name]
		p := findParameter(name)
		if !known {
			t.Errorf("no parameter %s: Redis has the value %q", name, standard)
			continue
		}
		if p.kind == unused && value != standard {
			t.Errorf("%s is %q, and in Redis %q", name, value, standard)
		}
		for _, value := range []string{standard, "~", "-1", "-999999999999", "1x", "0"} {
			if name == "bind" || name == "port" || name == "requirepass" {
				continue // Redis would do it
			}
			if name == "databases" {
				continue // Redis changes it only at a start
			}
			want, got := a.do("CONFIG", "SET", name, value), b.do("CONFIG", "SET", name, value)
			if got != want && !strings.Contains(got, "this server ") && !strings.Contains(got, "argument must not exceed") {
				t.Errorf("%s, %q\n got %q\nwant %q", name, value, got, want)
			}
		}
	}
}
