package statefulset

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestHold(t *testing.T) {
	const grace = 4 * time.Minute
	running := func(name string) Pod { return Pod{Name: name, Ready: true} }
	deleted := func(name string, second int64) Pod {
		return Pod{Name: name, Deadline: time.Unix(second, 0), Grace: grace, Ready: true}
	}
	alone := []Pod{running("a"), deleted("b", 5), running("c")}
	second := []Pod{running("a"), deleted("b", 5), deleted("c", 4)}
	spare, needed := Answer{true, []string{"a", "b", "c"}}, Answer{false, []string{"b", "c"}}
	lacking := []Pod{{Name: "a", Missing: true}, deleted("b", 5), running("c")}
	broken := errors.New("no answer")

	type state struct {
		pods    []Pod
		podsErr error
		answer  Answer
		nodeErr error
	}
	for name, test := range map[string]struct {
		first state
		later *state // after 30 s
		took  time.Duration
		fails bool
	}{
		"a spare pod stops":                {first: state{pods: alone, answer: spare}, took: time.Second},
		"a needed pod waits for the other": {first: state{pods: alone, answer: needed}, later: &state{pods: alone, answer: spare}, took: 30 * time.Second},
		"it leaves time to drain":          {first: state{pods: alone, answer: needed}, took: 3 * time.Minute, fails: true},
		"a shorter grace period ends it": {first: state{pods: alone, answer: needed},
			later: &state{pods: []Pod{running("a"), {Name: "b", Deadline: time.Unix(1, 0), Grace: time.Second}}, answer: needed}, took: 30 * time.Second, fails: true},
		"an uninstall ends it":             {first: state{pods: alone, answer: needed}, later: &state{answer: needed}, took: 30 * time.Second},
		"a pod that is scaled away stops":  {first: state{pods: alone[:1], answer: needed}},
		"a failed probe is no deletion":    {first: state{pods: []Pod{running("a"), running("b")}, answer: needed}},
		"all pods stop together":           {first: state{pods: second[1:], answer: needed}},
		"an earlier deletion goes first":   {first: state{pods: second, answer: spare}, later: &state{pods: alone, answer: spare}, took: 30 * time.Second},
		"a later deletion goes after":      {first: state{pods: []Pod{deleted("a", 6), deleted("b", 5), running("c")}, answer: spare}, took: time.Second},
		"the name breaks a tie":            {first: state{pods: []Pod{deleted("a", 5), deleted("b", 5), running("c")}, answer: spare}, took: 3 * time.Minute, fails: true},
		"a dead pod holds up nobody":       {first: state{pods: second, answer: Answer{true, []string{"a", "b"}}}, took: time.Second},
		"a broken pod passes a held one":   {first: state{pods: second, answer: Answer{true, []string{"a", "c"}}}, took: time.Second},
		"nothing is left to protect":       {first: state{pods: alone, nodeErr: broken}, took: 10 * time.Second, fails: true},
		"the node decides without the API": {first: state{podsErr: broken, answer: needed}, later: &state{podsErr: broken, answer: spare}, took: 30 * time.Second},

		"a denial is no consent":                      {first: state{podsErr: broken, answer: needed}, took: 3 * time.Minute, fails: true},
		"a removed account ends it":                   {first: state{podsErr: errNoAccount, answer: needed}, took: 20 * time.Second, fails: true},
		"so it does during a wait":                    {first: state{pods: alone, answer: needed}, later: &state{podsErr: errNoAccount, answer: needed}, took: 49 * time.Second, fails: true},
		"a spare pod needs no account":                {first: state{podsErr: errNoAccount, answer: spare}, took: time.Second},
		"the others are gone already":                 {first: state{pods: lacking[:2], answer: needed}},
		"without a login, ready pods suffice":         {first: state{pods: alone, nodeErr: ErrLoginRefused}, took: time.Second},
		"without a login, it waits for a pod":         {first: state{pods: lacking, nodeErr: ErrLoginRefused}, later: &state{pods: alone, nodeErr: ErrLoginRefused}, took: 30 * time.Second},
		"without a login, it waits for a deleted pod": {first: state{pods: second, nodeErr: ErrLoginRefused}, took: 3 * time.Minute, fails: true},
		"without a login and the API, it waits":       {first: state{podsErr: broken, nodeErr: ErrLoginRefused}, took: 3 * time.Minute, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				now := func() state {
					if test.later != nil && time.Since(begun) >= 30*time.Second {
						return *test.later
					}
					return test.first
				}
				pods := func(context.Context) ([]Pod, error) { return now().pods, now().podsErr }
				ask := func() (Answer, error) { return now().answer, now().nodeErr }
				if err := Hold("b", pods, ask); time.Since(begun) != test.took || (err != nil) != test.fails {
					t.Errorf("got %v after %v, want failure %v after %v", err, time.Since(begun), test.fails, test.took)
				}
			})
		})
	}
}
