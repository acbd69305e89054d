package console

import (
	"maps"
	"time"
)

// tally counts logins, ended sessions and dropped late writes, either as running totals or for one minute.
type tally struct {
	At      int64 `json:"at"` // when the totals were read, or the minute began, in Unix milliseconds
	Logins  int64 `json:"logins"`
	Endings int64 `json:"endings"`
	Dropped int64 `json:"dropped"`

	Causes map[string]int64 `json:"causes,omitempty"` // the endings by cause; shared between copies, so never modified

	hasPolicy bool // whether a session policy was set when the totals were read; without one, nothing is counted
}

// since returns what was added after an earlier reading of the running totals.
func (t tally) since(earlier tally) tally {
	added := tally{
		Logins:  increase(earlier.Logins, t.Logins),
		Endings: increase(earlier.Endings, t.Endings),
		Dropped: increase(earlier.Dropped, t.Dropped),
		Causes:  map[string]int64{},
	}
	for cause, count := range t.Causes {
		if n := increase(earlier.Causes[cause], count); n > 0 {
			added.Causes[cause] = n
		}
	}
	return added
}

func (t tally) plus(other tally) tally {
	t.Logins += other.Logins
	t.Endings += other.Endings
	t.Dropped += other.Dropped
	if len(other.Causes) > 0 {
		causes := maps.Clone(other.Causes)
		for cause, count := range t.Causes {
			causes[cause] += count
		}
		t.Causes = causes
	}
	return t
}

// tally returns the running session totals of this node's copy of the keyspace.
func (c *Console) tally() tally {
	s := c.Node.Status().Counts.Sessions
	causes := map[string]int64{}
	for cause, count := range s.ByCause.All() {
		causes[cause] = int64(count)
	}
	return tally{time.Now().UnixMilli(), int64(s.Logins), int64(s.Endings), int64(s.Dropped), causes, s.HasPolicy}
}
