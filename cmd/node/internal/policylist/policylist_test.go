package policylist

import (
	"testing"

	"holdfast/fsm/session"
)

func TestAffectKeys(t *testing.T) {
	accept, touch := session.Policy{Kind: "accept"}, session.Policy{Kind: "touch"}
	if AffectKeys(nil) || AffectKeys([]session.Policy{accept}) || !AffectKeys([]session.Policy{accept, touch}) {
		t.Error("every kind but ACCEPT must affect keys")
	}
}
