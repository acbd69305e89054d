package transfer

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/fsm"
	policy "holdfast/fsm/session"
	"holdfast/fsm/session/preset"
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
		case p.Kind == "touch":
			s.Touched = append(s.Touched, p.Prefix)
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
		Hidden: s.Policies == nil, HadUser: map[string]bool{}, Others: s.others, Partial: s.Partial}
	for _, prefix := range s.Touched {
		store.Policies = append(store.Policies, policy.Policy{Prefix: prefix, Kind: "touch"})
	}
	for prefix, stats := range s.stats {
		store.HadUser[prefix] = stats.HadUser()
	}
	return store
}

// Plan returns what would protect the sampled sessions. Unless db is nil, it leaves out those of other databases.
func (s Sampled) Plan(answers detect.Answers, db *int) detect.Plan {
	store := s.store()
	store.DB = db
	return detect.Survey(s.Samples, store.Rules, answers).Decide(store)
}

// ProposeTouch returns the TOUCH policy to propose for the sessions that f has detected; ok is false if there is none.
func (s Sampled) ProposeTouch(f preset.Finding) (_ preset.Touch, ok bool) {
	return new(s.store()).ProposeTouch(f.Preset, f.Prefix, cmp.Or(f.Shape, f.Preset.Shape), s.Samples)
}
