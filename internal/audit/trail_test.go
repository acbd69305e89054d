package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

type line struct {
	Action, User, Client, Outcome string
	With                          struct{ Name string }
	Count                         int
}

// record returns the lines that a trail logs for the events that run passes to it.
func record(t *testing.T, run func(*Trail)) (lines []line) {
	var out bytes.Buffer
	synctest.Test(t, func(*testing.T) {
		run(New(slog.New(AtEveryLevel(slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})))))
		synctest.Wait()
	})
	for text := range bytes.Lines(out.Bytes()) {
		var l line
		if err := json.Unmarshal(text, &l); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, l)
	}
	return lines
}

// In any flood, the lines add up to the events, stay few, and show every distinct change.
func TestFloods(t *testing.T) {
	const events, seconds = 50_000, 25
	for seed := range uint64(6) {
		dice := rand.New(rand.NewPCG(seed, 0))
		hosts := []int{1, 5, 60_000}[seed%3]
		want, changes := map[line]int{}, map[string]bool{}
		lines := record(t, func(trail *Trail) {
			for i := range events {
				host := dice.IntN(hosts)
				e := Event{Action: "auth", User: "default", Client: fmt.Sprintf("10.0.%d.%d:%d", host>>8, host&255, i), Outcome: "WRONGPASS"}
				switch n := dice.IntN(500); {
				case n == 0:
					e.Action, e.Outcome, e.Details = "acl|setuser", OK, []slog.Attr{slog.String("name", fmt.Sprint(i))}
					changes[fmt.Sprint(i)] = true
				case n < 100:
					e.Action, e.Outcome = "acl|setuser", "NOPERM"
				case n < 200:
					e.Action, e.Outcome, e.Class, e.Agent = "session|revoke", OK, Revoke, "10.9.9.9:1"
					e.Details = []slog.Attr{slog.Int("user", i)}
				case n < 300:
					e.Action, e.Outcome, e.Client = "flushdb", OK, fmt.Sprintf("[2001:db8::%x]:1", host)
				}
				want[line{Action: e.Action, Outcome: e.Outcome}]++
				trail.Record(e)
				time.Sleep(seconds * time.Second / events)
			}
			if seed%2 == 0 {
				trail.Flush()
			} else {
				time.Sleep(10 * time.Second)
			}
		})
		got := map[line]int{}
		for _, l := range lines {
			got[line{Action: l.Action, Outcome: l.Outcome}] += max(l.Count, 1)
			if l.Count == 0 {
				delete(changes, l.With.Name)
			}
		}
		if !maps.Equal(got, want) || len(changes) > 0 || len(lines) > 1000 {
			t.Errorf("seed %d: %d lines stand for %v, want %v; %d changes have no line", seed, len(lines), got, want, len(changes))
		}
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
			trail.Record(Event{Action: "acl|setuser", Outcome: OK, Details: []slog.Attr{slog.Int("n", i)}})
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
