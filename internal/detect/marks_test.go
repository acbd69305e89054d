package detect

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/fsm/session"
)

// planWith returns the plan for sessions under the prefix a:, whose policies are pairs of kind and value. byHand lists the kinds
// that the operator has set.
func planWith(value, policies, byHand string, habits session.Habits) Application {
	store := Store{Version: versionDescent, Habits: map[string]session.Habits{"a:": habits}, SetByHand: map[string][]string{"a:": strings.Fields(byHand)}}
	for pair := range slices.Chunk(strings.Fields(policies), 2) {
		store.Policies = append(store.Policies, session.Policy{Prefix: "a:", Kind: pair[0], Value: pair[1]})
	}
	store.Rules = session.Compile(store.Policies)
	samples := dice{rand.New(rand.NewPCG(1, 1))}.under("a:", value, value)
	return Survey(samples, store.Rules, Answers{}).Decide(store).Applications[0]
}

func TestMarkFollowsCounts(t *testing.T) {
	const flat, nested = `{"uid":7}`, `{"uid":7,"cart":{"a":1},"vars":{},"data":{}}`
	loses := session.Habits{Lost: 9}
	for _, test := range []struct {
		value, mark string
		habits      session.Habits
		want        string // the planned MARK, and whether a slow request remains
	}{
		{flat, "login", session.Habits{Kept: 90, Lost: 9}, ""},
		{flat, "logout", session.Habits{Kept: 9}, "login"},
		{flat, "login", loses, "slow"},
		{flat, "login", session.Habits{Lost: 9, Renewed: 9}, "logout"},
		{flat, "login", session.Habits{Lost: 9, Renewed: 9, Reused: 1}, "slow"},
		{flat, "login", session.Habits{Lost: 9, Renewed: 9, Changed: 3}, "logout slow"},
		{flat, "logout", session.Habits{Lost: 9, Renewed: 9}, ""},
		{nested, "login", loses, "@json.data"},
		{nested, "@json.data", loses, "@json.vars"},
		{nested, "@json.vars", loses, "slow"},
	} {
		a := planWith(test.value, "user @json.uid shape [0-9a-f]{32} fence 10m mark "+test.mark, "", test.habits)
		var got []string
		if a.Command != nil {
			got = a.Command[len(a.Command)-1:]
		}
		if a.Has(SlowRequest) {
			got = append(got, "slow")
		}
		if strings.Join(got, " ") != test.want || a.Fits() != (test.want == "") {
			t.Errorf("MARK %s with %+v: got %q, want %q", test.mark, test.habits, got, test.want)
		}
	}
}

// express-openid-connect saves back only the map data, so a mark beside it would let every late write pass as a login.
func TestMarkOfOpenIDConnect(t *testing.T) {
	const path = "data.id_token.@jwt.sub"
	login := `{"header":{"iat":1},"data":{"id_token":` + entraToken + `}}`
	a := planWith(login, "user @json."+path+" shape [0-9a-f]{32} fence 10m mark logout", "", session.Habits{})
	if got := a.Command.String(); !strings.HasSuffix(got, `MARK "@json.data"`) {
		t.Errorf("the plan runs %s", got)
	}
	p, _ := Lookup("express")
	for _, test := range []struct {
		path    string
		version int
		want    string
	}{{path, versionDescent, "@json.data"}, {path, versionDescent - 1, "logout"}, {"", versionDescent, "login"}} {
		policies, err := p.MarkedPolicies(test.path, test.version)
		if err != nil || policies[len(policies)-1] != test.want {
			t.Errorf("%+v: got %q, %v", test, policies, err)
		}
	}
}

func TestOptionsByHandStay(t *testing.T) {
	const byHand = "user shape fence mark"
	login := express(`"userId":7`)
	for _, policies := range []string{
		"user @json.userId shape [0-9a-f]{32} fence 1h mark logout",
		"user @json.userId shape " + phpID + " fence 1h mark off",
		"user @json.userId shape uuid fence 1h mark login",
		"user @json.typo shape [0-9a-f]{32} fence 1h,all mark logout",
	} {
		if a := planWith(login, policies, byHand, session.Habits{Kept: 9}); a.Command != nil && (!a.Blocks() || slices.Contains(a.Command, "MARK")) {
			t.Errorf("%s: the plan runs %s", policies, a.Command)
		}
	}
}
