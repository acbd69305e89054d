package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestSlownessFindings(t *testing.T) {
	disk, network, processor := Slowness{Resource: Disk}, Slowness{Resource: Network}, Slowness{Resource: Processor}
	greedy := func(s Slowness) Slowness {
		s.Greedy = Greedy{"shop", 0.9}
		return s
	}
	for _, test := range []struct {
		name   string
		voters int
		slow   map[int]Slowness // by position of the member; the first leads
		change func(*Facts)
		want   string // cause:user
	}{
		{"all disks", 3, map[int]Slowness{0: disk, 1: disk, 2: disk}, nil, "disks_slow:"},
		{"two of three disks", 3, map[int]Slowness{1: disk, 2: disk}, nil, "disks_slow:"},
		{"two of five disks", 5, map[int]Slowness{1: disk, 2: disk}, nil, ""},
		{"one disk", 3, map[int]Slowness{0: greedy(disk)}, nil, ""},
		{"one disk, which a failure has made necessary", 3, map[int]Slowness{1: disk}, func(f *Facts) { f.Members[2].kill() }, "disks_slow: member_down:"},
		{"a single node", 1, map[int]Slowness{0: disk}, nil, "disks_slow:"},
		{"all links", 3, map[int]Slowness{0: network, 1: greedy(network), 2: network}, nil, "network_slow:shop"},
		{"different resources", 3, map[int]Slowness{1: network, 2: disk}, nil, ""},
		{"a follower's processor", 3, map[int]Slowness{1: processor}, nil, ""},
		{"a follower with a greedy client", 3, map[int]Slowness{1: greedy(processor)}, nil, "processor_slow:shop"},
		{"an overloaded leader", 3, map[int]Slowness{0: processor}, nil, "processor_slow:"},
		{"a degraded leader", 3, map[int]Slowness{0: processor}, func(f *Facts) { f.Members[0].Limps = []Limp{{Node: "a"}} }, "member_slow:"},
	} {
		f := well(test.voters)
		for i, s := range test.slow {
			f.Members[i].Slow = []Slowness{s}
		}
		tolerated := f.FailuresTolerated()
		if test.change != nil {
			test.change(f)
		} else if healthy := well(test.voters).FailuresTolerated(); tolerated != healthy {
			t.Errorf("%s: %d failures are tolerated, want %d", test.name, tolerated, healthy)
		}
		verdict := f.Judge()
		var got []string
		for _, finding := range verdict.Findings {
			got = append(got, fmt.Sprint(finding.Cause, ":", finding.User))
		}
		if strings.Join(got, " ") != test.want || verdict.Level == Critical {
			t.Errorf("%s: got %s %q, want %q", test.name, verdict.Level, got, test.want)
		}
	}
}

func TestDescribeSlowness(t *testing.T) {
	s := Slowness{Network, 80 * time.Millisecond, 300 * time.Microsecond, 12 * time.Second, Greedy{"a\x1b%d", 0.93}}
	const want = `The network was slow at a, b until 12 s ago: a round trip to a majority took about 80 ms, and usually 300µs. ` +
		`The ACL user "a\x1b%d" caused 93% of the load.`
	if got := s.Describe("a", "b"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestFindGreedy(t *testing.T) {
	type users = map[string]float64
	for _, test := range []struct {
		name  string
		nodes []Load
		want  string
	}{
		{"no load", []Load{{}}, ""},
		{"the only user, with a light load", []Load{{0.05, users{"shop": 0.05}}}, ""},
		{"two equal users", []Load{{1, users{"shop": 0.5, "blog": 0.5}}}, ""},
		{"the first of very many", []Load{{1, users{"shop": 0.2}}}, ""},
		{"alone at its node only", []Load{{0.4, users{"shop": 0.4}}, {0.4, users{"blog": 0.4}}}, ""},
		{"spread over the nodes", []Load{{0.07, users{"shop": 0.06, "blog": 0.01}}, {0.06, users{"shop": 0.06}}, {}}, "shop"},
	} {
		if got := FindGreedy(test.nodes).User; got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
