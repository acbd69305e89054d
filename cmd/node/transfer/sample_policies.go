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
	"holdfast/internal/detect"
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
		case policy.IsKind(p.Kind):
			s.Policies = append(s.Policies, p)
		case p.Kind == fsm.AcceptPolicy:
			s.accepted = append(s.accepted, p)
		}
	}
	s.stats, _ = policylist.ParseStats(s.conn.Do("SESSION", "STATS")) // an ACL or an old cluster may refuse it
	return nil
}

func (s Sampled) store() detect.Store {
	store := detect.Store{Version: int(s.Version), Rules: policy.Compile(s.Policies), Policies: slices.Concat(s.Policies, s.accepted),
		Hidden: s.Policies == nil, HadUser: map[string]bool{}, Partial: s.Partial,
		Habits: map[string]policy.Habits{}, SetByHand: map[string][]string{}}
	for prefix, stats := range s.stats {
		store.HadUser[prefix] = stats.HadUser()
		store.Habits[prefix] = stats.Habits()
		store.SetByHand[prefix] = strings.Split(stats.SetByHand, ",")
	}
	return store
}

// Plan returns what would protect the sampled sessions. Unless db is nil, it leaves out those of other databases.
func (s Sampled) Plan(answers detect.Answers, db *int) detect.Plan {
	store := s.store()
	store.DB = db
	return detect.Survey(s.Samples, store.Rules, answers).Decide(store)
}
