package fsm

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

func TestRiseNarrowsEviction(t *testing.T) {
	m := newVersioned(Version8)
	m.do("POLICY|SET|a:|USER|@json.u|ANONYMOUS|Evict|TOUCH|5%,local|MARK|logout")
	m.do("POLICY|SET|b:|USER|@json.u|ANONYMOUS|evict|ACCEPT|adminId,evicts-all|TOUCH|0%")
	m.do(`SET|a:1|{"u":7}`)
	m.v = Version9
	m.now += passTick
	m.do("SET|k|v")
	if a, b := m.sessionRules().Of("a:"), m.sessionRules().Of("b:"); a.EvictsAnonymous || !a.EvictsUnread || !b.EvictsAnonymous {
		t.Errorf("the policies are %s", m.do("POLICY|LIST"))
	}
	if got := m.do("GET|a:1"); strings.Contains(got, "holdfast_mark") {
		t.Errorf("the rise has changed a value: %s", got)
	}
	stored, err := decodePolicies(m.policies().encode())
	if err != nil || fmt.Sprint(stored) != fmt.Sprint(m.policies()) {
		t.Errorf("a snapshot has %v, %v", stored, err)
	}
	if got := fmt.Sprint(m.InheritedPolicies()); got != "[{a: ANONYMOUS unread} {a: TOUCH 5%,local}]" {
		t.Errorf("the upgrade names %s", got)
	}
	m.do("POLICY|SET|a:|TOUCH|5%,local;POLICY|DEL|a:|ANONYMOUS")
	if got := m.InheritedPolicies(); got != nil {
		t.Errorf("after the operator's decision, the upgrade names %v", got)
	}
}

func TestSetByHand(t *testing.T) {
	m := newVersioned(LatestVersion)
	m.do("POLICY|SET|s:|SHAPE|uuid|GUEST|0|PRESET|express|user|@json.u|mark|login;POLICY|SET|s:|PLANNED|shape,idle;POLICY|SET|s:|MARK|login")
	if got := fmt.Sprint(m.policies().setByHand("s:")); got != "[guest mark]" {
		t.Errorf("got %s", got)
	}
}

// A mark of version 8 is a bare token, and lasts until its session's next save.
func TestMarksFromBeforeTheRise(t *testing.T) {
	m := newVersioned(Version8)
	m.do(`POLICY|SET|s:|USER|@json.u|FENCE|10m|MARK|login;SET|s:kept|{"u":7};SET|s:stolen|{"u":7}`)
	kept, stolen := strings.Fields(m.do("GET|s:kept"))[1], strings.Fields(m.do("GET|s:stolen"))[1]
	m.v = Version9
	m.do("SESSION|REVOKE|USER|7|EXCEPT|" + session.HandleOf([]byte("s:kept")).String())
	m.do("DEL|s:kept;SET|s:next|" + kept + ";SET|s:thief|" + stolen + ";SET|s:stolen|" + stolen)
	if got := m.do("KEYS|*"); got != "*1 $6 s:next" {
		t.Errorf("got the keys %s", got)
	}
}
