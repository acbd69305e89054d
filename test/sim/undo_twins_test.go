package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/respconn"
	"holdfast/fsm/session"
)

// twin is a cluster of one node, with a connection to it.
type twin struct {
	*world
	conn *respconn.Conn
	nc   net.Conn
	db   int
}

func newTwin(seed uint64) *twin {
	w := newWorld(seed, 1, bugs{})
	w.alter = func(c *cluster.Config) { c.SnapshotBytes = 8 << 20 }
	return &twin{world: w}
}

func (c *twin) dial(context.Context, string) (net.Conn, error) {
	ip := c.hosts[0].setupNow().ip
	return c.network.Dial(ip, ip+clientPort, time.Second, func() bool { return true })
}

func (c *twin) start(t *testing.T) {
	c.hosts[0].run()
	c.Ready()
	time.Sleep(2 * time.Second) // for the cluster version
	var err error
	if c.nc, err = c.dial(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	c.conn = respconn.New(c.nc)
	t.Cleanup(func() {
		c.nc.Close()
		c.close()
		for _, text := range c.found() {
			t.Error(text)
		}
	})
}

// do runs a command in a database. Its words are separated by spaces, and ~ is an empty one.
func (c *twin) do(db int, format string, args ...any) any {
	words := strings.Fields(fmt.Sprintf(format, args...))
	for i := range words {
		words[i] = strings.TrimPrefix(words[i], "~")
	}
	if db != c.db {
		c.db = db
		c.conn.Do("SELECT", fmt.Sprint(db))
	}
	reply, err := c.conn.Do(words...)
	if err != nil {
		return err
	}
	value, _ := parse(string(reply))
	if err, failed := value.(error); failed {
		c.find("%q: %v", words, err)
	}
	return value
}

// twins are two clusters that get the same commands at the same moments. Only real suffers mistakes.
//
// There is one command in each second, at its middle, and every duration has a fraction of a second. So no deadline is near a
// command, and the milliseconds by which the clusters differ decide nothing.
type twins struct {
	t           *testing.T
	dice        *rand.Rand
	real, ideal *twin
	touches     bool // there is a touch policy
	browsers    []*browser
	keys        int
	story       []string
}

// browser holds the cookie of a session.
type browser struct {
	app  string // the prefix
	db   int
	key  string
	user string

	ended   time.Time // in the ideal cluster
	lost    bool      // only the ideal cluster has had it since a mistake
	rewrote bool      // it was written while it was lost
}

var (
	twinApps  = []string{"web:", "web:", "web:", "hash:", "vault:", "plain:"}
	twinUsers = []string{"ann", "bob", "cy"}
)

const twinTTL = "PX 150300"

func pick[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

func (w *twins) tell(format string, args ...any) {
	w.story = append(w.story, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (w *twins) fatal(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\n%s", strings.Join(w.story, "\n"), fmt.Sprintf(format, args...))
}

func (w *twins) each(do func(c *twin)) {
	var running sync.WaitGroup
	running.Go(func() { do(w.real) })
	running.Go(func() { do(w.ideal) })
	running.Wait()
}

func (w *twins) both(db int, format string, args ...any) {
	w.tell("%d %s", db, fmt.Sprintf(format, args...))
	w.each(func(c *twin) { c.do(db, format, args...) })
}

// nextTurn waits for the middle of the next second.
func (w *twins) nextTurn() {
	time.Sleep(time.Until(time.Now().Add(500 * time.Millisecond).Truncate(time.Second).Add(500 * time.Millisecond)))
}

func (w *twins) setPolicies() {
	w.both(0, "POLICY SET web: USER @json.u FENCE %s MARK %s", pick(w.dice, "off", "30300ms", "30300ms", "30300ms,delete"),
		pick(w.dice, "off", "logout", "login"))
	w.both(0, "POLICY SET hash: FIELD u FENCE 30300ms,all")
	w.both(0, "POLICY SET vault: FENCE 30300ms,all")
	for _, app := range []string{"web:", "hash:", "vault:"} {
		w.setLimits(app)
	}
	w.touches = w.dice.IntN(3) == 0
	if w.touches {
		w.both(0, "POLICY SET ~ TOUCH 10%%")
	}
}

func (w *twins) setLimits(app string) {
	probation := pick(w.dice, "off", "25300ms")
	if app == "vault:" {
		probation = "off"
	}
	w.both(0, "POLICY SET %s IDLE %s LIFETIME %s CAP %s PROBATION %s", app, pick(w.dice, "off", "36s", "68s"),
		pick(w.dice, "off", "60300ms", "110300ms"), pick(w.dice, "off", "1", "2", "3"), probation)
}

// live takes one turn of the applications and their administrator.
func (w *twins) live() {
	w.nextTurn()
	w.noteEndings(time.Now())
	began := time.Now()
	var b *browser
	for range 10 {
		if len(w.browsers) > 0 && (b == nil || !b.ended.IsZero()) {
			b = pick(w.dice, w.browsers...)
		}
	}
	switch n := w.dice.IntN(100); {
	case b == nil || n < 35:
		w.visit()
	case n < 80:
		w.use(b)
	case n < 90:
		w.logOut(b)
	default:
		w.revoke(b)
	}
	w.noteEndings(began)
}

// visit begins a session, mostly with a login.
func (w *twins) visit() {
	w.keys++
	b := &browser{app: pick(w.dice, twinApps...), db: pick(w.dice, 0, 0, 1), user: pick(w.dice, twinUsers...)}
	b.key = fmt.Sprint(b.app, w.keys)
	w.browsers = append(w.browsers, b)
	switch {
	case b.app == "hash:":
		w.both(b.db, "HSET %s u %s cart 0", b.key, b.user)
		w.both(b.db, "PEXPIRE %s 150300", b.key)
	case b.app == "vault:":
		w.both(b.db, "SET %s secret %s", b.key, twinTTL)
		w.both(b.db, "SESSION SETUSER %s %s", b.key, b.user)
	case b.app == "web:" && w.dice.IntN(5) == 0:
		b.user = ""
		w.both(b.db, `SET %s {"cart":0} %s`, b.key, twinTTL)
	default:
		w.both(b.db, `SET %s {"u":"%s"} %s`, b.key, b.user, twinTTL)
	}
}

// use is a request. One that finds its session lost does nothing more, and the manual says that it does not count as a use.
func (w *twins) use(b *browser) {
	switch {
	case b.lost || !b.ended.IsZero():
	case w.dice.IntN(3) == 0:
		w.both(b.db, "PEXPIRE %s 150300", b.key)
	case b.app == "hash:":
		w.both(b.db, pick(w.dice, "HGETALL %s", "HINCRBY %s cart 1"), b.key)
	case w.dice.IntN(3) == 0:
		w.tell("%d saves %s", b.db, b.key)
		w.each(func(c *twin) { c.do(b.db, "SET %s %v %s", b.key, c.do(b.db, "GET %s", b.key), twinTTL) })
	default:
		w.both(b.db, "GET %s", b.key)
	}
}

// logOut ends a session in one of the ways of frameworks, sometimes with a late write.
func (w *twins) logOut(b *browser) {
	if !b.ended.IsZero() {
		return
	}
	ways := []string{"DEL %s", "UNLINK %s", "EVAL redis.call('del',KEYS[1]) 1 %s"}
	if !w.touches { // the policy answers for a missing key without the log
		ways = append(ways, "EXPIRE %s 0")
	}
	switch b.app {
	case "web:":
		ways = append(ways, `SET %s {"bye":1} `+twinTTL, "GETDEL %s")
	case "hash:":
		ways = append(ways, "HDEL %s u")
	case "vault:":
		ways = append(ways, "SESSION SETUSER %s ~")
	}
	way := pick(w.dice, ways...)
	if b.lost || b.app != "web:" || w.dice.IntN(2) == 0 {
		b.rewrote = b.lost && strings.HasPrefix(way, "SET")
		w.both(b.db, way, b.key)
		return
	}
	w.tell("%d %s, and a late write", b.db, fmt.Sprintf(way, b.key))
	w.each(func(c *twin) {
		value := c.do(b.db, "GET %s", b.key)
		c.do(b.db, way, b.key)
		c.do(b.db, "SET %s %v %s", b.key, value, twinTTL)
	})
}

func (w *twins) revoke(b *browser) {
	user, handle := pick(w.dice, twinUsers...), session.HandleOf([]byte(b.key))
	before := time.Now().Add(-time.Duration(w.dice.IntN(60))*time.Second - 500*time.Millisecond).UnixMilli()
	w.both(0, "%s", pick(w.dice,
		fmt.Sprint("SESSION REVOKE HANDLE ", handle),
		fmt.Sprint("SESSION REVOKE USER ", user, " PREFIX web:"),
		fmt.Sprint("SESSION REVOKE USER ", user, " DB 0 EXCEPT ", handle),
		fmt.Sprint("SESSION REVOKE USER ", user, " BEFORE ", before),
		fmt.Sprint("SESSION REVOKE USER ", user, " DB 1 BLOCK 4300ms"),
		fmt.Sprint("EVAL redis.call('session','revoke','user','", user, "','db','1') 0"),
		fmt.Sprint("SESSION REVOKEALL BEFORE ", before-30_000)))
}

// view is what a cluster says of a session.
type view struct {
	state, user, limit, value string
	times                     [5]int64
}

func (c *twin) view(b *browser) (v view) {
	fields := c.do(b.db, "SESSION EXPLAIN %s", b.key).([]any)
	field := map[any]any{}
	for i := 0; i < len(fields); i += 2 {
		field[fields[i]] = fields[i+1]
	}
	v.state, v.user, v.limit = fmt.Sprint(field["state"]), fmt.Sprint(field["user"]), fmt.Sprint(field["limited-by"])
	for i, name := range []string{"began", "seen", "expires", "lifetime-end", "idle-end"} {
		v.times[i], _ = field[name].(int64)
	}
	c.do(b.db, "CLIENT NO-TOUCH ON")
	defer c.do(b.db, "CLIENT NO-TOUCH OFF")
	if b.app == "hash:" {
		v.value = fmt.Sprint(c.do(b.db, "HGETALL %s", b.key))
	} else {
		v.value = markDigits.ReplaceAllString(fmt.Sprint(c.do(b.db, "GET %s", b.key)), "")
	}
	return v
}

func (v view) exists() bool { return v.value != "<nil>" && v.value != "[]" }

func (v view) equals(other view) bool {
	for i := range v.times {
		if apart := v.times[i] - other.times[i]; apart < -200 || apart > 200 {
			return false
		}
	}
	v.times = other.times
	return v == other
}

// noteEndings dates the sessions that have lost their key or their user in the ideal cluster.
func (w *twins) noteEndings(at time.Time) {
	for _, b := range w.browsers {
		if !b.ended.IsZero() {
			continue
		}
		if v := w.ideal.view(b); !v.exists() || b.user != "" && v.state == "anonymous" || b.rewrote {
			b.ended = at
		}
	}
}
