package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type details struct {
	Name     string
	Affected *int
}

type line struct {
	Action, User, Client, Outcome, Reason string
	With                                  details
	Each                                  []details
	Count                                 int
	Changed                               *bool
}

// record returns the lines that a trail logs for the events that run passes to it.
func record(t *testing.T, run func(*Trail)) (lines []line) {
	var out bytes.Buffer
	synctest.Test(t, func(*testing.T) {
		quiet := slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})
		run(New(slog.New(Handler(quiet, quiet))))
		synctest.Wait()
	})
	for text := range bytes.Lines(out.Bytes()) {
		var l line
		if err := json.Unmarshal(text, &l); err != nil || len(text) > 16<<10 {
			t.Fatalf("a line of %d bytes: %v", len(text), err)
		}
		lines = append(lines, l)
	}
	return lines
}

func named(name any) []slog.Attr { return []slog.Attr{slog.String("name", fmt.Sprint(name))} }

// names returns the names for which a line stands, as far as it shows them.
func (l line) names() (names []string) {
	if l.With.Name != "" {
		return slices.Repeat([]string{l.With.Name}, max(l.Count, 1))
	}
	for _, one := range l.Each {
		names = append(names, one.Name)
	}
	return names
}

func namesIn(lines []line) (names []string, events int) {
	for _, l := range lines {
		names = append(names, l.names()...)
		events += max(l.Count, 1)
	}
	return names, events
}

// In any flood, the lines add up to the events with their final outcomes, stay few, and name every distinct change once.
func TestFloods(t *testing.T) {
	type class struct {
		action, outcome string
		noEffect        bool
	}
	const events, seconds = 30_000, 25
	for seed := range uint64(6) {
		dice := rand.New(rand.NewPCG(seed, 0))
		hosts := []int{1, 5, 60_000}[seed%3]
		want, changes := map[class]int{}, map[string]bool{}
		expect := func(e Event) {
			want[class{e.Action, e.Outcome, e.NoEffect}]++
			if e.MayHaveChanged() && e.Details != nil {
				changes[e.Details[0].Value.String()] = true
			}
		}
		lines := record(t, func(trail *Trail) {
			var script Held
			for i := range events {
				host := dice.IntN(hosts)
				e := Event{Action: "auth", User: "default", Client: fmt.Sprintf("10.0.%d.%d:%d", host>>8, host&255, i), Outcome: "WRONGPASS"}
				revoke := Event{Action: "session|revoke", User: "app", Client: e.Client, Agent: "10.9.9.9:1", Outcome: OK, Details: named(i)}
				switch n := dice.IntN(500); {
				case n == 0:
					e.Action, e.Class, e.Outcome, e.Details = "acl|setuser", Change, OK, named(i)
				case n == 1:
					undone := dice.IntN(2) == 0
					for j := range dice.IntN(maxHeldOthers + 300) {
						revoke.Details, revoke.NoEffect = named(fmt.Sprint(i, "-", j)), j%8 != 0
						script.Add(revoke)
						expect(final(revoke, undone))
					}
					script.Release(trail, undone)
				case n < 100:
					e.Action, e.Class, e.Outcome = "acl|setuser", Change, "NOPERM"
				case n < 200:
					e = revoke
				case n < 300:
					e = revoke
					e.NoEffect = true
				case n < 400:
					e.Action, e.Outcome, e.Client = "flushdb", OK, fmt.Sprintf("[2001:db8::%x]:1", host)
				}
				expect(e)
				trail.Record(e)
				time.Sleep(seconds * time.Second / events)
			}
			if seed%2 == 0 {
				trail.Close()
			} else {
				time.Sleep(10 * time.Second)
			}
		})
		got := map[class]int{}
		for _, l := range lines {
			got[class{l.Action, l.Outcome, l.Changed != nil}] += max(l.Count, 1)
			if l.Outcome != OK || l.Changed != nil {
				continue
			}
			for _, name := range l.names() {
				if !changes[name] || l.Action == "acl|setuser" && l.Count > 0 {
					t.Fatalf("seed %d: the change %s has not happened, is named twice, or has no line of its own", seed, name)
				}
				delete(changes, name)
			}
		}
		if !maps.Equal(got, want) || len(changes) > 0 || len(lines) > reserveLines+1700 {
			t.Errorf("seed %d: %d lines stand for %v, want %v; %d changes are not named", seed, len(lines), got, want, len(changes))
		}
	}
}

// Only a change that equals the previous one on its subject is a repetition, however little its line shows.
func TestDistinctChanges(t *testing.T) {
	set := func(rule string) Event {
		return Event{Action: "acl|setuser", Class: Change, Outcome: OK, Details: named("dave"), Arguments: FingerprintOf([]byte(rule))}
	}
	const changes = 2 * maxGroups
	for name, test := range map[string]struct {
		event func(i int) Event
		lines int
	}{
		"passwords":  {func(i int) Event { return set(fmt.Sprint(">", i)) }, changes},
		"on and off": {func(i int) Event { return set([]string{"on", "off"}[i%2]) }, changes},
		"set and deleted": {func(i int) Event {
			return []Event{set("on"), {Action: "acl|deluser", Class: Change, Outcome: OK}}[i%2]
		}, changes},
		"the same": {func(int) Event { return set("on") }, 12},
	} {
		lines := record(t, func(trail *Trail) {
			for i := range changes {
				trail.Record(test.event(i))
			}
			trail.Close()
		})
		if _, events := namesIn(lines); len(lines) != test.lines || events != changes {
			t.Errorf("%s: %d lines stand for %d events, want %d lines", name, len(lines), events, test.lines)
		}
	}
}

// A mass of revokes is named in few lines. Beyond the reserve it is counted, and another user's still have their lines.
func TestManyRevokes(t *testing.T) {
	revoke := func(user string, i int) Event {
		id := fmt.Sprintf("%036d", i) // as long as a UUID
		return Event{Action: "session|revoke", User: user, Outcome: OK, Details: append(named(id), slog.Int(Affected, 1))}
	}
	const revokes, areNamed = 150_000, 100_000
	lines := record(t, func(trail *Trail) {
		for i := range revokes {
			trail.Record(revoke("app", i))
		}
		trail.Record(revoke("support", 0))
		trail.Close()
	})
	isOther := func(l line) bool { return l.User == "support" && l.Count == 0 }
	names, events := namesIn(lines)
	if events != revokes+1 || len(names) < areNamed || len(lines) > 3200 || !slices.ContainsFunc(lines, isOther) {
		t.Errorf("%d lines stand for %d revokes, and name %d", len(lines), events, len(names))
	}
}

func TestSummarySaysOnlyWhatHoldsForAll(t *testing.T) {
	for want, clients := range map[string][2]string{
		"10.0.0.1:1": {"10.0.0.1:1", "10.0.0.1:1"}, "10.0.0.1": {"10.0.0.1:1", "10.0.0.1:2"}, several: {"10.0.0.1:1", "10.0.0.2:1"},
	} {
		lines := record(t, func(trail *Trail) {
			for i := range limits[noEffect].lines + 3 {
				details := append(named(i), slog.Int(Affected, 0))
				trail.Record(Event{Action: "session|revoke", Client: clients[i%2], Agent: "10.9.9.9:1", Outcome: OK, NoEffect: true, Details: details})
			}
			trail.Close()
		})
		last := lines[len(lines)-1]
		if last.Client != want || last.With.Name != "" || last.With.Affected == nil || fmt.Sprint(last.names()) != "[100 101 102]" {
			t.Errorf("got %+v, want the client %s", last, want)
		}
	}
}

// Events that change nothing take no room from a script's changes, and those beyond the limits keep their final outcome.
func TestHeldEventsAreBounded(t *testing.T) {
	const idle, changes = 3 * maxHeldOthers, maxHeldChanges + 5
	for undone, outcome := range map[bool]string{false: OK, true: Undone} {
		lines := record(t, func(trail *Trail) {
			var script Held
			for i := range idle + changes {
				script.Add(Event{Action: "session|revoke", Outcome: OK, NoEffect: i < idle, Details: append(named(i), slog.Int(Affected, 1))})
			}
			if len(script.events) != maxHeldChanges+maxHeldOthers {
				t.Errorf("%d events are held", len(script.events))
			}
			script.Release(trail, undone)
			trail.Close()
		})
		isWrong := func(l line) bool { return l.Outcome != outcome || undone && l.With.Affected != nil }
		if _, events := namesIn(lines); events != idle+changes || slices.ContainsFunc(lines, isWrong) {
			t.Errorf("the lines stand for %d events, or one has not the outcome %s", events, outcome)
		}
	}
}

func TestUncertainHasItsReason(t *testing.T) {
	lines := record(t, func(trail *Trail) {
		for _, text := range []string{"UNCERTAIN the resent command was refused: secret\r\n", "UNCERTAIN it has begun; secret", "ERR secret"} {
			var e Event
			e.Fail(text)
			trail.Record(e)
		}
		trail.Close()
	})
	var got []string
	for _, l := range lines {
		got = append(got, l.Outcome+"/"+l.Reason)
	}
	if want := []string{"UNCERTAIN/the resent command was refused", "UNCERTAIN/it has begun", "ERR/"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNothingWaitsAfterClose(t *testing.T) {
	lines := record(t, func(trail *Trail) {
		trail.Close()
		for range 20 {
			trail.Record(Event{Action: "flushdb", Outcome: OK})
		}
		trail.Count(Event{Action: "flushdb", Outcome: OK}, 5)
	})
	if _, events := namesIn(lines); events != 25 {
		t.Errorf("the lines stand for %d events", events)
	}
}

func TestFloodOfRefusalsHidesNoOtherUser(t *testing.T) {
	lines := record(t, func(trail *Trail) {
		for i := range 1000 {
			trail.Record(Event{Action: "auth", User: Unknown, Client: fmt.Sprintf("10.0.%d.%d:1", i>>8, i&255), Outcome: "WRONGPASS"})
		}
		trail.Record(Event{Action: "auth", User: "operator", Client: "10.1.1.1:1", Outcome: "WRONGPASS"})
	})
	if last := lines[len(lines)-1]; last.User != "operator" || last.Client != "10.1.1.1:1" {
		t.Errorf("the last line is %+v", last)
	}
}

func TestGroupsAreBounded(t *testing.T) {
	const changes = 2 * maxGroups
	lines := record(t, func(trail *Trail) {
		for i := range changes {
			trail.Record(Event{Action: "flushdb", User: fmt.Sprint(i), Outcome: OK})
		}
		if len(trail.groups) > maxGroups {
			t.Errorf("%d groups are open", len(trail.groups))
		}
	})
	if len(lines) != changes {
		t.Errorf("%d changes have %d lines", changes, len(lines))
	}
}

func TestPollsAreSummarizedHourly(t *testing.T) {
	lines := record(t, func(trail *Trail) {
		for range 239 {
			trail.Record(Event{Action: "slowlog|get", Class: Poll, Outcome: OK})
			time.Sleep(15 * time.Second)
		}
		time.Sleep(time.Minute)
	})
	if len(lines) != 11 || lines[10].Count != 229 {
		t.Errorf("an hour of polls has left %+v", lines)
	}
}

func TestFloodOfDistinctPolls(t *testing.T) {
	lines := record(t, func(trail *Trail) {
		for i := range 5000 {
			trail.Record(Event{Action: "acl|getuser", Class: Poll, Outcome: OK, Arguments: Fingerprint(i + 1), Details: named(i)})
		}
		trail.Close()
	})
	if _, events := namesIn(lines); len(lines) != maxPollGroups+11 || events != 5000 {
		t.Errorf("%d lines stand for %d events", len(lines), events)
	}
}
