// Package policylist reads the replies to POLICY LIST and SESSION STATS.
package policylist

import (
	"slices"

	"github.com/gomodule/redigo/redis"

	"holdfast/fsm"
	"holdfast/fsm/session"
)

// Parse returns the key policies of all kinds in a reply to POLICY LIST. Like the helpers of redigo, it takes the
// results of Do, and passes its error on.
func Parse(reply any, err error) ([]session.Policy, error) {
	rows, err := redis.Values(reply, err)
	var policies []session.Policy
	for _, row := range rows {
		if words, _ := redis.Strings(row, nil); len(words) == 3 {
			policies = append(policies, session.Policy{Prefix: words[0], Kind: words[1], Value: words[2]})
		}
	}
	return policies, err
}

// AffectKeys reports whether any of the policies changes what happens to keys, as every kind but ACCEPT does.
func AffectKeys(policies []session.Policy) bool {
	return slices.ContainsFunc(policies, func(p session.Policy) bool { return p.Kind != fsm.AcceptPolicy })
}
