package degradation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/need"
)

const ms = time.Millisecond

// alike returns the voters 0, 1 and so on, whose disks and links differ by less than a factor of two.
func alike(dice *rand.Rand, voters int, disk, link time.Duration) Table {
	about := func(d time.Duration) time.Duration { return d + time.Duration(dice.Int64N(int64(d))) }
	t := Table{Rows: map[string]Row{}, Need: voters / 2}
	for i := range voters {
		row := Row{Disk: about(disk), Links: map[string]time.Duration{}}
		for j := range voters {
			if i != j {
				row.Links[fmt.Sprint(j)] = about(link)
			}
		}
		t.Rows[fmt.Sprint(i)] = row
	}
	return t
}

func verdictAfter(rounds int, t Table, load Load) (subjects []Subject) {
	j, now := NewDetector(nil), time.Now()
	for round := range rounds {
		if round == rounds/2 {
			j = NewDetector(j.Suspects()) // an election changes nothing
		}
		j.Add(t, load, now.Add(time.Duration(round)*Round))
	}
	for _, slowdown := range Verdict(j.Suspects()) {
		subjects = append(subjects, slowdown.Subject)
	}
	return subjects
}

// Whatever the size and the speed of a cluster, exactly the part that is much slower than the rest is named.
func TestVerdictNamesTheSlowPart(t *testing.T) {
	dice := rand.New(rand.NewPCG(need.Seed(t), 0))
	for range 500 {
		voters, disk, link := 3+dice.IntN(4), ms<<dice.IntN(9), ms<<dice.IntN(9)
		table, slow := alike(dice, voters, disk, link), SlowThreshold+6*(disk+link)
		var want []Subject
		switch dice.IntN(4) {
		case 1:
			table.Rows["1"] = Row{Disk: slow, Links: table.Rows["1"].Links}
			want = []Subject{{Node: "1"}}
		case 2:
			for peer := range table.Rows["1"].Links {
				table.Rows[peer].Links["1"] = slow
			}
			want = []Subject{{Node: "1"}}
		case 3:
			table.Rows["2"].Links["1"] = slow
			want = []Subject{{"1", "2"}}
		}
		if got := verdictAfter(slowRounds, table, Load{}); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v in %v", got, want, table)
		}
		if got := verdictAfter(slowRounds-1, table, Load{}); got != nil {
			t.Fatalf("%v is named too early", got)
		}
		if successors := table.Successors("1"); len(successors) != voters-1 || slices.Contains(successors, "1") {
			t.Fatalf("the successors of 1 are %v in %v", successors, table)
		}
	}
}

func TestWhatIsNotDegraded(t *testing.T) {
	disks := func(need int, latency ...time.Duration) Table {
		table := Table{Rows: map[string]Row{}, Need: need}
		for i, disk := range latency {
			table.Rows[fmt.Sprint(i)] = Row{Disk: disk}
		}
		return table
	}
	for name, table := range map[string]Table{
		"the only voter":                disks(0, time.Second),
		"a node that a majority needs":  disks(1, time.Second, ms),
		"a slow majority":               disks(1, time.Second, time.Second, ms),
		"a wait that nobody would feel": disks(1, 15*ms, ms, ms),
	} {
		if got := verdictAfter(50, table, Load{}); got != nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestLoadExemptsOnlyTheLeader(t *testing.T) {
	for name, test := range map[string]struct {
		load     Load
		disk     time.Duration
		degraded bool
	}{
		"a light load":    {Load{"a", 1 << 20, 0.1}, ms, true},
		"many bytes":      {Load{"a", 3 << 20, 0.1}, ms, false},
		"busy processors": {Load{"a", 0, 0.9}, ms, false},
		"a follower":      {Load{"b", 3 << 20, 0.9}, ms, true},
		"a slow disk":     {Load{"a", 3 << 20, 0.9}, 100 * ms, true},
	} {
		table := Table{Need: 1, Rows: map[string]Row{
			"a": {Disk: test.disk, Links: map[string]time.Duration{"b": 50 * ms, "c": 50 * ms}},
			"b": {Links: map[string]time.Duration{"c": 5 * ms}}, // 13 MB/s
			"c": {},
		}}
		if got := verdictAfter(50, table, test.load); (got != nil) != test.degraded {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestProbeTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g ProbeTimer
		try := func(err error, latency ...time.Duration) {
			g.Run(t.Context(), len(latency), 1, func(int) error {
				time.Sleep(latency[0])
				latency = latency[1:]
				return err
			})
		}
		want := func(what string, want time.Duration) {
			if got := g.Latency(); got != want {
				t.Errorf("%s: got %v, want %v", what, got, want)
			}
		}
		try(nil, ms, ms, 201*ms, ms)
		want("one lost packet", 51*ms)
		try(nil, 40*ms, ms, ms, ms)
		want("slow padding", 40*ms)
		try(errors.New("refused"), 0)
		time.Sleep(time.Second)
		try(errors.New("refused"), 0)
		want("failures", time.Second)
		try(nil, ms)
		want("a success after them", ms)
		time.Sleep(2 * resultTTL)
		want("an old result", 0)
	})
}
