package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
	"holdfast/test/kit/need"
)

// revokeTwins sends the same commands to a machine that runs large revokes as jobs, and to one that runs them at once.
type revokeTwins struct {
	*testing.T
	dice            *rand.Rand
	stepped, atOnce *versioned
	replica         *versioned // follows stepped from a snapshot on; nil before
	counts          []string   // the replies of atOnce to the revokes that are jobs in stepped
	history         []string
}

// hotKeys is how many keys of each prefix the random commands use.
const hotKeys = 40

func newRevokeTwins(t *testing.T, seed uint64) *revokeTwins {
	w := &revokeTwins{T: t, dice: rand.New(rand.NewPCG(seed, 1)), stepped: withHeavyUser("fence|10m")}
	m := w.stepped
	m.do("POLICY|SET|c|field|user|fence|10m;ACL|SETUSER|app|on|~a*1|~c*|+@all|db=0,1;CONFIG|SET|script-max-instructions|1000000")
	m.finishPass()
	for i := range hotKeys {
		m.do(fmt.Sprintf("HSET|c%d|user|%s|n|1", i, []string{"ann", "ann", "bob"}[i%3]))
		m.do(fmt.Sprintf("PEXPIRE|%s|%d;HPEXPIRE|c%d|%d|FIELDS|1|user", w.key(), 1+w.dice.IntN(300), 4*i, 1+w.dice.IntN(300)))
		m.do(fmt.Sprintf("SET|%s|%s|KEEPTTL", w.key(), w.user()))
	}
	m.now += 20
	w.atOnce = m.restored(t)
	return w
}

func (m *versioned) finishPass() {
	for m.passRuns() {
		m.now += passTick
		m.reapEntry()
	}
}

func (w *revokeTwins) pick(all ...string) string { return all[w.dice.IntN(len(all))] }
func (w *revokeTwins) key() string {
	return fmt.Sprint(w.pick("a", "a", "b", "c"), w.dice.IntN(hotKeys))
}
func (w *revokeTwins) user() string { return w.pick("ann", "ann", "bob", "") }

// each runs f on stepped and on its replica, and returns the result of stepped.
func (w *revokeTwins) each(f func(*versioned) string) string {
	if w.replica != nil {
		f(w.replica)
	}
	return f(w.stepped)
}

func (w *revokeTwins) same(what, got, want string) {
	w.Helper()
	w.history = append(w.history, what)
	const fenced = "+FENCED " // the time that follows counts from the removal of the key
	if got != want && !(strings.HasPrefix(got, fenced) && strings.HasPrefix(want, fenced)) {
		w.Fatalf("%s: got %.200q, want %.200q, after\n%s", what, got, want, strings.Join(w.history, "\n"))
	}
}

func (w *revokeTwins) do(line string) {
	w.Helper()
	w.same(line, w.each(func(m *versioned) string { return m.do(line) }), w.atOnce.do(line))
}

func (w *revokeTwins) isIndexing() bool { return w.stepped.passRuns() || w.atOnce.passRuns() }

func (w *revokeTwins) revoke() {
	// The twins' passes end at different times, and refuse revokes until then. A revoke that waits takes effect later.
	if w.isIndexing() || len(w.stepped.jobs.running) >= maxInForce {
		return
	}
	options := w.pick("REVOKEALL|JOB|0", "REVOKE|JOB|0|USER|ann") + w.pick("", "", "|PREFIX|a", "|PREFIX|c") + w.pick("", "", "|DB|0", "|DB|3") +
		w.pick("", "|EXCEPT|"+session.HandleOf([]byte(w.key())).String()) + w.pick("", "", "|BEFORE|1700000000005")
	client := w.pick("", "", "app")
	got := w.each(func(m *versioned) string { return m.doAs(client, "SESSION|"+options) })
	want := w.atOnce.doAs(client, "SESSION|"+strings.Replace(options, "|JOB|0", "", 1))
	if strings.HasPrefix(got, "+JOB") {
		w.counts, got = append(w.counts, want), want
	}
	w.same(client+": "+options, got, want)
}

// act runs a random command, as a read outside the log if it is one.
func (w *revokeTwins) act() {
	key, other := w.key(), w.key()
	read := w.pick("GET|"+key, "HGETALL|"+key, "DUMP|"+key, "PTTL|"+key, "MGET|"+key+"|"+other, "KEYS|?1", "SORT_RO|none|GET|"+key)
	if w.dice.IntN(20) == 0 && !w.isIndexing() {
		read = "SESSION|COUNT|" + w.pick("ann", "bob")
	}
	readAt := func(m *versioned) string {
		replies, _ := m.ReadSome(m.clock, 1, requestOf(read).Calls, 1<<30)
		return string(replies[0])
	}
	w.same(read, readAt(w.stepped), readAt(w.atOnce))

	const changeID = "EVAL|local v = redis.call('dump',KEYS[1]) if v then redis.call('restore',KEYS[2],0,v,'replace') redis.call('del',KEYS[1]) end|2|"
	w.do(w.pick("SET|"+key+"|"+w.user(), "SET|"+key+"|ann|NX", "HSET|"+key+"|user|ann", "HINCRBY|"+key+"|n|1", "DEL|"+key, "GETEX|"+key+"|PX|50",
		"PERSIST|"+key, "RENAME|"+key+"|"+other, "COPY|"+key+"|"+other, "MOVE|"+key+"|"+w.pick("1", "3"), changeID+key+"|"+other,
		"SESSION|SETUSER|"+key+"|ann", "SESSION|RESTORE|"+key+"|0|ann|", "EXISTS|"+key))
}

// disturb does one of the things that change many keys or the rules.
func (w *revokeTwins) disturb() {
	if !w.isIndexing() && w.dice.IntN(2) == 0 {
		w.do(w.pick("POLICY|SET|other|user|@text", "POLICY|DEL|b", "POLICY|SET|a1|user|@text|fence|10m", "POLICY|SET|a|guest|ann"))
		return
	}
	w.do(w.pick("SWAPDB|0|3", "SWAPDB|0|1", "FLUSHDB", "ACL|DELUSER|app", "EVAL|redis.call('select',3) redis.call('flushdb')|0",
		"EVAL|redis.call('del','a1','a2') redis.call('set','a3','ann') redis.call('swapdb',0,3) redis.call('flushall') while true do end|0"))
}

// liveKeys returns the keys that a reader of an RDB file or an import takes, with their values.
func (w *revokeTwins) liveKeys(keys iter.Seq[DumpedKey]) string {
	var lines []string
	for k := range keys {
		if s := (slot{object: newObject(k.Key, k.value), deadline: k.Deadline}); s.expiry() == 0 || s.expiry() > w.atOnce.clock {
			text, _ := k.Text()
			lines = append(lines, fmt.Sprint(k.DB, " ", string(k.Key), " ", string(text)))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

// compareExports checks that each way out of the cluster has the revokes' whole effect.
func (w *revokeTwins) compareExports() {
	want := w.liveKeys(w.atOnce.Snapshot().All())
	var file bytes.Buffer
	w.stepped.Snapshot().WriteKeys(&file)
	var dumped []DumpedKey
	for key, err := range ReadDump(&file) {
		if err != nil {
			w.Fatal(err)
		}
		dumped = append(dumped, key)
	}
	w.same("an RDB file", w.liveKeys(slices.Values(dumped)), want)
	w.same("a restore", w.liveKeys(fromBackup(w.T, w.stepped).Snapshot().All()), want)
	w.same("an import of a backup", w.liveKeys(w.stepped.restored(w.T).BeginUndo(Removal{}).All()), want)
}

// fromBackup returns the state of a cluster that is restored from a full backup of m.
func fromBackup(t *testing.T, m *versioned) *versioned {
	var file bytes.Buffer
	m.Snapshot().WriteBackup(&file)
	loaded, err := LoadBackup(&file, true)
	if err != nil {
		t.Fatal(err)
	}
	restored := newVersioned(m.v)
	loaded.dedup, restored.now = restored.dedup, m.now
	restored.Adopt(loaded)
	return restored
}

// Nobody can tell a revoke in steps from one that runs at once: not by replies, backups or the revoke's count. A node
// that is restored from a snapshot in the middle agrees.
func TestLargeRevokeIsAtomic(t *testing.T) {
	t.Parallel()
	for round := range uint64(need.Count(2, 100)) {
		w := newRevokeTwins(t, need.Seed(t)+round)
		w.revoke()
		if len(w.counts) == 0 {
			t.Fatal("no job has begun")
		}
		exportAt, restoreAt := w.dice.IntN(8), w.dice.IntN(4)
		for step := 0; w.stepped.HasBacklog(); step++ {
			for range 30 {
				w.act()
			}
			switch w.dice.IntN(10) {
			case 0:
				w.revoke()
			case 1, 2:
				w.disturb()
			}
			if step == exportAt {
				w.compareExports()
			}
			if step == restoreAt {
				w.replica = w.stepped.restored(t)
			}
			passes := Millis(w.dice.IntN(2) * 20)
			reap := func(m *versioned) string { m.now += passes; m.reapEntry(); return "" }
			w.each(reap)
			reap(w.atOnce)
		}
		for i, want := range w.counts {
			w.same("the count", w.stepped.resultOf(uint64(i+1)), want)
		}
		w.same("the keys", w.liveKeys(w.stepped.Snapshot().All()), w.liveKeys(w.atOnce.Snapshot().All()))
		if w.replica != nil && fileOf(t, w.stepped.Machine) != fileOf(t, w.replica.Machine) {
			t.Errorf("a restored node differs, after\n%s", strings.Join(w.history, "\n"))
		}
		if got := w.stepped.do("SESSION|CHECK"); got[0] != ':' {
			t.Error(got)
		}
	}
}

// A revoke that has to wait ends no session at first, and then all in one entry, also through a change of policies.
func TestWaitingRevokeIsAtomic(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(m *versioned){
		"for the check of its permissions": func(m *versioned) {
			m.do("ACL|SETUSER|app|on|~a*|~b*|%R~x*|+@all")
			m.doAs("app", "SESSION|REVOKEALL|JOB|0")
		},
		"behind other revokes": func(m *versioned) {
			m.do(strings.Repeat("SESSION|REVOKEALL|JOB|0|BEFORE|1600000000000;", maxInForce) + "SESSION|REVOKEALL|JOB|0")
			if n := m.dbs[0].sessions.Revokes(); n != maxInForce {
				t.Errorf("%d revokes are in force", n)
			}
		},
	} {
		m := withHeavyUser()
		start(m)
		m.reapEntry()
		m.do("POLICY|SET|other|user|@text")
		if got := fromBackup(t, m).do("DBSIZE"); got != ":0" {
			t.Errorf("%s: a restore has %s keys", name, got)
		}
		m = m.restored(t)
		var seen []string
		for m.HasBacklog() {
			seen = append(seen, m.do("EXISTS|a1|a2|a3|b1|b2|b3|a-bob1|a-bob2"))
			m.now += passTick
			m.reapEntry()
		}
		if got := m.resultOf(m.jobs.lastID); got != fmt.Sprint(":", manySessions+3050) || !slices.Equal(slices.Compact(seen), []string{":8", ":0"}) {
			t.Errorf("%s: the reply is %s, and a client has seen %q", name, got, slices.Compact(seen))
		}
	}
}

// The deletion of all policies during a revoke leaves no block, and no session to a restore without sessions.
func TestRevokeOutlastsPolicies(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("SESSION|REVOKE|JOB|0|USER|ann|BLOCK|10m;POLICY|DEL|a")
	var file bytes.Buffer
	m.Snapshot().WriteBackup(&file)
	if loaded, err := LoadBackup(&file, false); err != nil || loaded.Snapshot().Keys() != 50 {
		t.Errorf("a restore without sessions has more than the other user's keys: %v", err)
	}
	m.do("POLICY|DEL|b")
	m.reapAll()
	if n := m.sessions.blocks.Len(); n > 0 {
		t.Errorf("%d blocks are left", n)
	}
}

// A transaction that has watched a session fails, and client-side caches are emptied, as soon as a large revoke begins.
func TestLargeRevokeReachesCopies(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("WATCH|1|a1;WATCH|2|a-bob1;SESSION|REVOKE|JOB|0|USER|ann")
	if _, all := m.Changes(); !all {
		t.Error("no cache is emptied")
	}
	for watch, want := range map[uint64]string{1: "*-1", 2: "*1"} {
		request := requestOf("SET|a-new|ann")
		request.Multi, request.Watch = true, watch
		index := m.Index() + 1
		if got := m.Apply(index, entryOf(m.v, m.now, index, request))[0].Reply; !bytes.HasPrefix(got, []byte(want)) {
			t.Errorf("watch %d: got %q, want %q", watch, got, want)
		}
	}
}

// A revoked session that is evicted before the job reaches it has its fence, and counts.
func TestRevokedSessionIsEvicted(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("SESSION|REVOKE|JOB|0|USER|ann;CONFIG|SET|maxmemory-policy|allkeys-random")
	m.limitTo(m.usedMemory() - 1000)
	m.limitTo(0)
	if m.sessionCounts().Fences == 0 {
		t.Fatal("no session was evicted")
	}
	m.reapAll()
	if got, fences := m.resultOf(1), m.sessionCounts().Fences; got != fmt.Sprint(":", fences) || fences != manySessions+3000 {
		t.Errorf("got %s and %d fences", got, fences)
	}
}

// A revoked Spring session leaves Spring's index even if its expires: key expires before the job reaches it.
func TestRevokedSpringSessionExpires(t *testing.T) {
	t.Parallel()
	m := withHeavyUser()
	m.do("POLICY|SET|n:sessions:|FIELD|user|ENDED|timeout|SHAPE|[12]{1}")
	m.finishPass()
	m.do("HSET|n:sessions:1|user|ann;SET|n:sessions:expires:1||PX|5;SADD|n:" + springIndex + "ann|\xac\xed\x00\x05t\x00\x011;SESSION|REVOKEALL|JOB|0")
	m.now += 5
	if got := m.do("EXISTS|n:sessions:expires:1|n:" + springIndex + "ann"); got != ":0" {
		t.Errorf("%s of Spring's keys are left", got)
	}
}

// BenchmarkLargeRevoke measures what a revoke in force adds to a read.
func BenchmarkLargeRevoke(b *testing.B) {
	const sessions = 200_000
	revoking := func(user string) *versioned {
		m := withHeavyUser()
		m.logIn(0, "a-eve", sessions, "eve")
		m.do("SESSION|REVOKE|JOB|0|USER|" + user)
		return m
	}
	for _, user := range []string{"nobody", "ann"} {
		b.Run("GET while revoking "+user, func(b *testing.B) {
			m := revoking(user)
			for i := 0; b.Loop(); i++ {
				m.ReadSome(m.now, 1, requestOf(fmt.Sprint("GET|a-eve", 1+i%sessions)).Calls, 1)
			}
		})
	}
}
