package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/test/kit/need"
)

// An application that stores 0 for guests fares under GUEST 0 exactly as one that stores null.
func TestGuestIsNobody(t *testing.T) {
	dice := rand.New(rand.NewPCG(cmp.Or(*agreementSeed, 1), 0))
	for _, marks := range []string{"off", "logout", "login"} {
		policy := "POLICY SET s: USER @json.u FENCE 20s CAP 2 PROBATION 30s LIFETIME 1m MARK " + marks
		zero, null := newSessionMachine(t, policy+" GUEST 0"), newSessionMachine(t, policy+" GUEST off")
		asNull := strings.NewReplacer(`:0}`, `:null}`, `:"0"}`, `:null}`, " 0", ` ""`)
		for step := range need.Count(300, 2000) {
			key, user := fmt.Sprint("s:", dice.IntN(5)), dice.IntN(3)
			line := []string{
				fmt.Sprintf(`SET %s {"u":%d}`, key, user), fmt.Sprintf(`SET %s {"u":"%d"}`, key, user), "SET " + key + " sealed",
				fmt.Sprint("SESSION SETUSER ", key, " ", user), "DEL " + key, "TTL " + key, "SESSION REVOKE USER 1",
			}[dice.IntN(7)]
			for _, line := range []string{line, "SESSION STATS", "SESSION CHECK"} {
				if got, want := zero.do(line), null.do(asNull.Replace(line)); got != want {
					t.Fatalf("MARK %s, step %d, %s: got %s, want %s", marks, step, line, got, want)
				}
			}
			zero.pass(1000)
			null.pass(1000)
		}
	}
}

func TestGuestAppliesToExistingSessions(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @json.u", `MSET s:1 {"u":0} s:2 {"u":0} s:3 {} s:root:1 {"u":0} s:root:2 {"u":"off"}`,
		"SET s:2 sealed", "SESSION SETUSER s:3 0")
	m.want("SESSION COUNT 0", ":4")
	m.want("POLICY SET s: GUEST 0", "+OK")
	m.want("SESSION COUNT 0", ":0")
	m.want("POLICY SET s:root: GUEST off", "+OK")
	m.want("SESSION COUNT 0", ":1")
	m.want("SESSION COUNT off", ":1")
	m.want("SESSION CHECK", ":5")
	if got := m.do("POLICY SET s GUEST 0"); !strings.Contains(got, "belongs on that prefix") {
		t.Errorf("on a shorter prefix: %s", got)
	}
}
