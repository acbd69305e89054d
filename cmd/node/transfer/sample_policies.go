package transfer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/fsm"
	policy "holdfast/fsm/session"
	"holdfast/fsm/session/preset"
)

var versionLine = regexp.MustCompile(`(?m)^raft_cluster_version:(\d+)`)

// readPolicies records the policies in force and the cluster version, as far as the server reveals them.
func (s *sampler) readPolicies() error {
	info, err := redis.String(s.conn.Do("INFO", "raft"))
	if err != nil && !keycopy.IsDenied(err) {
		return err
	}
	line := versionLine.FindStringSubmatch(info)
	if line != nil {
		version, _ := strconv.Atoi(line[1])
		s.Version = fsm.Version(version)
	}
	policies, err := policylist.Parse(s.conn.Do("POLICY", "LIST"))
	if keycopy.IsDenied(err) {
		return nil
	}
	if err != nil {
		return err
	}
	s.Policies = []policy.Policy{}
	for _, p := range policies {
		switch {
		case p.Kind == "touch":
			s.Touched = append(s.Touched, p.Prefix)
		case policy.IsKind(p.Kind):
			s.Policies = append(s.Policies, p)
		}
	}
	return nil
}

// ProposeTouch returns the TOUCH policy to propose for the sessions that f has detected under one prefix; ok is false
// if none should be proposed. It never proposes to override a TOUCH policy that the operator has set.
func (s Sampled) ProposeTouch(f preset.Finding) (_ preset.Touch, ok bool) {
	hidden := s.Policies == nil && s.Version != 0
	chosen := slices.ContainsFunc(s.Touched, func(prefix string) bool { return strings.HasPrefix(f.Prefix, prefix) })
	shared := slices.ContainsFunc(s.others, func(key string) bool { return strings.HasPrefix(key, f.Prefix) })
	switch {
	case hidden || chosen || shared || !f.SuitsTouch(s.Samples):
		return preset.Touch{}, false
	case s.Policies == nil || s.Version >= fsm.VersionLocalTouches:
		// Propose the TOUCH policy with the option "local" for a Redis server (nil Policies) too, because its sessions
		// will move to a new cluster, which supports that option.
		return preset.LocalTouch, true
	}
	return preset.SlackTouch, true
}
