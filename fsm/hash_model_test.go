package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// timedModel is a naive model: hashes as maps.
type timedModel map[string]map[string]timedValue

type timedValue struct {
	value    string
	deadline Millis // 0 means never
}

// expire deletes the fields that have expired.
func (m timedModel) expire(now Millis) {
	for key, fields := range m {
		maps.DeleteFunc(fields, func(_ string, v timedValue) bool { return v.deadline != 0 && v.deadline <= now })
		if len(fields) == 0 {
			delete(m, key)
		}
	}
}

func (m timedModel) set(key, name string, v timedValue) {
	if m[key] == nil {
		m[key] = map[string]timedValue{}
	}
	m[key][name] = v
}

// hexpire is HPEXPIREAT for one field.
func (m timedModel) hexpire(key, name, condition string, deadline, now Millis) string {
	v, ok := m[key][name]
	switch old := v.deadline; {
	case !ok:
		return "-2"
	case condition == "NX" && old != 0, condition == "XX" && old == 0,
		condition == "GT" && (old == 0 || deadline <= old),
		condition == "LT" && old != 0 && deadline >= old:
		return "0"
	case deadline <= now:
		m.delete(key, name)
		return "2"
	}
	m.set(key, name, timedValue{v.value, deadline})
	return "1"
}

func (m timedModel) delete(key, name string) (v timedValue, ok bool) {
	v, ok = m[key][name]
	if delete(m[key], name); len(m[key]) == 0 {
		delete(m, key)
	}
	return v, ok
}

// fieldStep is one step of TestFieldDeadlines: the arguments of a random command, and what the
// model has for the field.
type fieldStep struct {
	now, deadline           Millis
	key, other, name, value string
	condition               string
	old                     timedValue
	exists                  bool
}

func newFieldStep(rand *Rand, step int, now Millis, model timedModel) fieldStep {
	s := fieldStep{
		now:       now,
		key:       []string{"h1", "h2", "big"}[rand.IntN(3)],
		other:     []string{"h1", "h2"}[rand.IntN(2)],
		condition: []string{"", "NX", "XX", "GT", "LT"}[rand.IntN(5)],
		value:     fmt.Sprint("v", step),
	}
	if s.key == "big" {
		s.name = fmt.Sprint("f", rand.IntN(800))
		s.deadline = now + Millis(rand.IntN(20000)) - 20
	} else {
		s.name = fmt.Sprint("f", rand.IntN(12))
		s.deadline = now + Millis(rand.IntN(400)) - 20
		if rand.IntN(10) == 0 {
			s.value = strings.Repeat("x", maxPackedBytes+1)
		}
	}
	s.old, s.exists = model[s.key][s.name]
	return s
}

// oldValue is the answer of a command that returns the value of the field.
func (s fieldStep) oldValue() string {
	if s.exists {
		return s.old.value
	}
	return "nil"
}

// fieldCommands are the commands of TestFieldDeadlines. run changes the model, and returns a
// command line with the answer that the model expects.
var fieldCommands = []struct {
	name   string
	weight int // how often the command comes, compared with the others
	run    func(m timedModel, s fieldStep) (line, want string)
}{
	{"HSET removes the deadline", 2, func(m timedModel, s fieldStep) (line, want string) {
		m.set(s.key, s.name, timedValue{s.value, 0})
		if want = "1"; s.exists {
			want = "0"
		}
		return fmt.Sprintf("HSET %s %s %s", s.key, s.name, s.value), want
	}},
	{"HPEXPIREAT with a condition", 3, func(m timedModel, s fieldStep) (line, want string) {
		line = fmt.Sprintf("HPEXPIREAT %s %d %s FIELDS 1 %s", s.key, s.deadline, s.condition, s.name)
		return line, m.hexpire(s.key, s.name, s.condition, s.deadline, s.now)
	}},
	{"HSETEX with an option in the wrong place", 1, func(_ timedModel, s fieldStep) (line, want string) {
		line = fmt.Sprintf("HSETEX %s FIELDS 1 %s %s PXAT", s.key, s.name, s.value)
		return line, "-ERR wrong number of arguments for 'hsetex' command"
	}},
	{"HSETEX PXAT sets value and deadline", 1, func(m timedModel, s fieldStep) (line, want string) {
		if m.set(s.key, s.name, timedValue{s.value, s.deadline}); s.deadline <= s.now {
			m.delete(s.key, s.name)
		}
		return fmt.Sprintf("HSETEX %s PXAT %d FIELDS 1 %s %s", s.key, s.deadline, s.name, s.value), "1"
	}},
	{"HSETEX KEEPTTL keeps the deadline", 1, func(m timedModel, s fieldStep) (line, want string) {
		m.set(s.key, s.name, timedValue{s.value, s.old.deadline})
		return fmt.Sprintf("HSETEX %s KEEPTTL FIELDS 1 %s %s", s.key, s.name, s.value), "1"
	}},
	{"HPERSIST removes the deadline", 1, func(m timedModel, s fieldStep) (line, want string) {
		switch {
		case !s.exists:
			want = "-2"
		case s.old.deadline == 0:
			want = "-1"
		default:
			want = "1"
			m.set(s.key, s.name, timedValue{s.old.value, 0})
		}
		return fmt.Sprintf("HPERSIST %s FIELDS 1 %s", s.key, s.name), want
	}},
	{"HGETEX PXAT returns the value and sets the deadline", 1, func(m timedModel, s fieldStep) (line, want string) {
		if s.exists && s.deadline <= s.now {
			m.delete(s.key, s.name)
		} else if s.exists {
			m.set(s.key, s.name, timedValue{s.old.value, s.deadline})
		}
		return fmt.Sprintf("HGETEX %s PXAT %d FIELDS 1 %s", s.key, s.deadline, s.name), s.oldValue()
	}},
	{"HGETDEL returns the value and deletes the field", 1, func(m timedModel, s fieldStep) (line, want string) {
		m.delete(s.key, s.name)
		return fmt.Sprintf("HGETDEL %s FIELDS 1 %s", s.key, s.name), s.oldValue()
	}},
	{"HDEL deletes the field", 1, func(m timedModel, s fieldStep) (line, want string) {
		if want = "0"; s.exists {
			want = "1"
		}
		m.delete(s.key, s.name)
		return fmt.Sprintf("HDEL %s %s", s.key, s.name), want
	}},
	{"COPY copies the deadlines", 1, func(m timedModel, s fieldStep) (line, want string) {
		switch {
		case s.key == s.other:
			want = "-ERR source and destination objects are the same"
		case len(m[s.key]) == 0:
			want = "0"
		default:
			want = "1"
			m[s.other] = maps.Clone(m[s.key])
		}
		return fmt.Sprintf("COPY %s %s REPLACE", s.key, s.other), want
	}},
	{"RENAME keeps the deadlines", 1, func(m timedModel, s fieldStep) (line, want string) {
		if s.key == "big" { // it must stay big
			s.key = "h1"
		}
		if len(m[s.key]) == 0 {
			want = "-ERR no such key"
		} else if s.key != s.other {
			m[s.other] = m[s.key]
			delete(m, s.key)
		}
		return fmt.Sprintf("RENAME %s %s", s.key, s.other), want
	}},
}

// Random commands on hashes, whose fields expire, answer what a naive model expects. They
// answer the same on a machine that is restored from a snapshot from time to time.
func TestFieldDeadlines(t *testing.T) {
	const steps = 8000
	var choices []int // indexes in fieldCommands
	for i, command := range fieldCommands {
		choices = append(choices, slices.Repeat([]int{i}, command.weight)...)
	}
	rand := Rand{9}
	a, b, model := newTimedMachine(), newTimedMachine(), timedModel{}
	forms := map[string]int{}
	for step := range steps {
		now := a.now + Millis(rand.IntN(20))
		a.now, b.now = now, now
		if step%3 == 0 {
			a.reap()
			b.reap()
		}
		model.expire(now)
		s := newFieldStep(&rand, step, now, model)
		command := fieldCommands[choices[rand.IntN(len(choices))]]
		line, want := command.run(model, s)
		got := a.write(line)
		if again := b.write(line); again != got {
			t.Fatalf("step %d, %s: %s: %q, and restored %q", step, command.name, line, got, again)
		}
		if strings.Join(content(got), " ") != want {
			t.Fatalf("step %d at %d, %s: %s: got %q, want %q", step, now, command.name, line, got, want)
		}
		checkFieldDeadlines(t, a.Machine)
		if v, ok, _ := get[*hash](&Tx{m: a.Machine, now: now}, []byte(s.key)); ok {
			forms[v.encoding(&standardLimits)]++
		}

		a.now += Millis(rand.IntN(30)) // reads may be ahead of the log
		b.now = a.now
		model.expire(a.now)
		checkReads(t, a, b, model, []string{"h1", "h2"}[step%2])
		if step%200 == 0 {
			checkReads(t, a, b, model, "big")
		}
		if step%500 == 250 {
			if err := b.Restore(bytes.NewReader(snapshotOf(t, a.Machine))); err != nil {
				t.Fatal(err)
			}
			checkFieldDeadlines(t, b.Machine)
		}
		if step%97 == 0 && !bytes.Equal(snapshotOf(t, a.Machine), snapshotOf(t, b.Machine)) {
			t.Fatalf("snapshots differ after step %d", step)
		}
	}
	for _, form := range []string{"listpack", "listpackex", "hashtable"} {
		if forms[form] < steps/100 {
			t.Errorf("forms: %v", forms)
		}
	}
}

// checkReads compares reads of a key with the model. If a read meets a field that has expired
// only by the leader's clock, the log is brought up to date first.
func checkReads(t *testing.T, a, b *timedMachine, model timedModel, key string) {
	t.Helper()
	read := func(line string) []string {
		t.Helper()
		reply, due := a.read(line)
		if due != 0 {
			if due <= a.Clock() || due > a.now {
				t.Fatalf("%s: due %d, the log is at %d and the leader at %d", line, due, a.Clock(), a.now)
			}
			a.reap()
			b.reap()
			if reply, due = a.read(line); due != 0 {
				t.Fatalf("%s: due %d after the reap at %d", line, due, a.now)
			}
		}
		if again, _ := b.read(line); again != reply {
			t.Fatalf("%s: %q, and restored %q", line, reply, again)
		}
		return content(reply)
	}
	fields := model[key]
	if got, want := read("HLEN "+key), strconv.Itoa(len(fields)); got[0] != want {
		t.Fatalf("HLEN %s: got %v, want %s", key, got, want)
	}
	if got := read("EXISTS " + key); (got[0] == "1") != (len(fields) > 0) {
		t.Fatalf("EXISTS %s: got %v of %d", key, got, len(fields))
	}
	names := slices.Sorted(maps.Keys(fields))
	all := read("HGETALL " + key)
	if len(all) != 2*len(names) {
		t.Fatalf("HGETALL %s at %d: got %d, want %v", key, a.now, len(all)/2, fields)
	}
	for pair := range slices.Chunk(all, 2) {
		if v, ok := fields[pair[0]]; !ok || v.value != pair[1] {
			t.Fatalf("HGETALL %s: got %v, want %v", key, all, fields)
		}
	}
	if len(names) == 0 {
		return
	}
	one := names[len(all)*7%len(names)]
	want := "-1"
	if v := fields[one]; v.deadline != 0 {
		want = fmt.Sprint(v.deadline)
	}
	if got := read(fmt.Sprintf("HPEXPIRETIME %s FIELDS 1 %s", key, one)); got[0] != want {
		t.Fatalf("deadline of %s %s: got %v, want %s", key, one, got, want)
	}
	if got := read(fmt.Sprintf("HMGET %s %s nosuch", key, one)); got[0] != fields[one].value || got[1] != "nil" {
		t.Fatalf("%s of %s: got %v, want %v", one, key, got, fields[one])
	}
	for _, name := range read(fmt.Sprintf("HRANDFIELD %s -5", key)) {
		if _, ok := fields[name]; !ok {
			t.Fatalf("HRANDFIELD %s: %s", key, name)
		}
	}
}

// checkFieldDeadlines checks the heap of hashes by the deadlines of their fields.
func checkFieldDeadlines(t *testing.T, m *Machine) {
	t.Helper()
	d := m.dbs[0]
	timed := 0
	d.keys.walk(0, func(s *slot) bool {
		h := s.value().(*hash)
		var next, last Millis
		forEver := false
		for f := range h.all() {
			if f.deadline == 0 {
				forEver = true
			} else if last = max(last, f.deadline); next == 0 || f.deadline < next {
				next = f.deadline
			}
		}
		if next == 0 {
			if h.deadlines != nil {
				t.Fatalf("%s has deadlines without fields", s.key())
			}
			return true
		}
		timed++
		if forEver {
			last = 0
		}
		if h.deadlines.earliest != next || h.deadlines.latest != last || d.timedHashes.Items()[h.deadlines.heapPos].object != s.object {
			t.Fatalf("%s: %+v, want next %d and last %d", s.key(), h.deadlines, next, last)
		}
		return true
	})
	if timed != len(d.timedHashes.Items()) {
		t.Fatalf("%d hashes with deadlines, but %d in order", timed, len(d.timedHashes.Items()))
	}
	for i, item := range d.timedHashes.Items() {
		if i > 0 && item.Before(d.timedHashes.Items()[(i-1)/2]) {
			t.Fatalf("place %d is before the one above", i)
		}
	}
}
