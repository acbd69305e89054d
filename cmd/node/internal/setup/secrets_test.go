package setup

import (
	"slices"
	"strings"
	"testing"
)

// Predis and StackExchange.Redis accept no master in Sentinel mode that refuses ROLE, which is in @dangerous.
func TestApplicationMayAskForTheRole(t *testing.T) {
	rights := map[string][]string{}
	for _, user := range users {
		rights[user.name] = strings.Fields(user.rights)
	}
	if rules := rights[applicationUser]; slices.Index(rules, "+role") < slices.Index(rules, "-@dangerous") {
		t.Errorf("the rights are %q", rules)
	}
}
