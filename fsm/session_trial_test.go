package fsm_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

func (m *sessionMachine) reload() {
	m.t.Helper()
	if err := m.Restore(bytes.NewReader(written(m.t, m.Snapshot()))); err != nil {
		m.t.Fatal(err)
	}
}

// Under a trial, late writes included, the keys are byte for byte those of a store without policies.
func TestTrialChangesNoValue(t *testing.T) {
	eachAppBehavior(t, func(t *testing.T, v *visitor, _ bool, dice *rand.Rand) {
		plain := &visitor{appBehavior: v.appBehavior, m: newSessionMachine(t)}
		v.m.do("POLICY DEL s:")
		for _, one := range []*visitor{v, plain} {
			one.m.do(`SET s:old {"user":"old"}`)
		}
		v.m.want("POLICY SET s: USER @json.user FENCE 10m,delete,observe MARK "+v.marks, "+OK")
		for step := range 200 {
			action, word := randomRequest(dice)
			late := dice.IntN(4) == 0
			for _, one := range []*visitor{v, plain} {
				before := one.load()
				one.request(action, word)
				if late {
					one.save(before)
				}
			}
			read := "MGET s:old " + v.load().key
			plain.load()
			if got, want := v.m.do(read), plain.m.do(read); got != want {
				t.Fatalf("step %d: got %s, want %s", step, got, want)
			}
		}
		for _, evidence := range []string{"SESSION STATS", "SESSION DROPPED"} {
			if got := v.m.do(evidence); !strings.Contains(got, "cannot tell") {
				t.Errorf("%s: %.300s", evidence, got)
			}
		}
	})
}

// No login is lost because a trial has begun or ended since the logout.
func TestFlowsAcrossTrials(t *testing.T) {
	eachAppBehavior(t, func(t *testing.T, v *visitor, exact bool, dice *rand.Rand) {
		plain := &visitor{appBehavior: v.appBehavior, m: newSessionMachine(t)}
		for step := 0; exact && step < need.Count(500, 2000); step++ {
			if dice.IntN(3) == 0 {
				v.m.want("POLICY SET s: FENCE "+[]string{"10m", "10m,observe"}[dice.IntN(2)], "+OK")
			}
			if dice.IntN(50) == 0 {
				v.m.reload()
			}
			action, word := randomRequest(dice)
			if got, want := v.request(action, word), plain.request(action, word); got != want {
				t.Fatalf("step %d, %s %s: got %s, want %s", step, action, word, got, want)
			}
		}
	})
}

func TestTrialEndsOnlyOnPurpose(t *testing.T) {
	const refused = "-ERR this change of FENCE would end the trial"
	for line, want := range map[string]string{
		"SET s: FENCE 1h":                refused,
		"SET s: FENCE 10m,all":           refused,
		"SET s: FENCE off":               refused,
		`SET s: FENCE ""`:                refused,
		"SET s: USER @json.id FENCE 1h":  refused,
		"SET s:admin: FENCE 1h":          refused,
		"DEL s: fence":                   refused,
		"SET s: FENCE 1h,observe":        "+OK",
		"SET s: FENCE 600s":              "+OK",
		"SET s:admin: IDLE 1h":           "+OK",
		"SET s:b: USER @json.u FENCE 1h": "+OK",
		"DEL s: fence mark":              ":2",
		"DEL s:":                         ":3",
	} {
		m := newSessionMachine(t, "POLICY SET s: USER @json.user FENCE 10m,observe MARK login")
		if got := m.do("POLICY " + line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestSnapshotKnowsWhatWasSetByHand(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: PRESET a user @json.a fence 1m,observe mark logout", "POLICY SET s: MARK off")
	m.reload()
	m.want("POLICY SET s: PRESET b user @json.b fence 2m mark login", "+OK")
	m.want("POLICY LIST", "*3 *3 $2 s: $5 fence $2 2m *3 $2 s: $4 mark $3 off *3 $2 s: $4 user $7 @json.b")
}

// After a trial, the fence of a deleted key holds, unless the application has used its id again meanwhile.
func TestFenceOfDeletionAfterTrial(t *testing.T) {
	const login = `MSET s:gone {"u":1} s:reused {"u":1}`
	m := newSessionMachine(t, "POLICY SET s: USER @json.u FENCE 1m,observe MARK logout", login, "DEL s:gone s:reused",
		`SET s:reused {"cart":1}`, "POLICY SET s: FENCE 1m", login)
	m.want("EXISTS s:gone", ":0")
	m.want("SESSION COUNT 1", ":1")
}
