package detection

import (
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm"
	"holdfast/fsm/session"
	"holdfast/internal/detect"
	"holdfast/test/kit/conversation"
)

// A store is the state machine of a cluster.
type store struct{ *conversation.Machine }

func (s store) in(db string, command ...string) conversation.Value {
	s.Do([]string{"SELECT", db})
	reply, err := s.Do(command)
	if err != nil {
		panic(err)
	}
	return reply
}

// run runs commands that begin with a SELECT.
func (s store) run(commands [][]string) {
	for _, command := range commands[1:] {
		s.in(commands[0][1], command...)
	}
}

// change runs a command that changes a policy, and waits for the index.
func (s store) change(command ...string) conversation.Value {
	reply := s.in("0", command...)
	for s.Counts().Sessions.Indexing > 0 {
		s.Clock += 10
		s.in("0", "DEL", "nothing")
	}
	return reply
}

// apply carries out a plan as `holdfast sessions detect --apply` does, and returns the reply to its command.
func (s store) apply(a detect.Application) conversation.Value {
	reply := s.change(expanded(a.Command)...)
	s.in("0", "POLICY", "SET", a.Rule, fsm.PlannedOption, strings.Join(a.Kinds, ","))
	return reply
}

func (s store) policies() (all []session.Policy) {
	for _, row := range s.in("0", "POLICY", "LIST").Items {
		all = append(all, session.Policy{Prefix: row.Items[0].Text, Kind: row.Items[1].Text, Value: row.Items[2].Text})
	}
	return all
}

// explain returns the state and the user of a session.
func (s store) explain(of storedSession) (state, user string) {
	fields := map[string]string{}
	for pair := range slices.Chunk(s.in(of.db, "SESSION", "EXPLAIN", of.key).Items, 2) {
		fields[pair[0].Text] = pair[1].Text
	}
	return fields["state"], fields["user"]
}

// prefixesOf returns the prefixes under which a user has sessions.
func (s store) prefixesOf(user string) (prefixes []string) {
	for _, stats := range s.PrefixStats() {
		if s.in("0", "SESSION", "COUNT", user, "PREFIX", stats.Prefix).Text != "0" {
			prefixes = append(prefixes, stats.Prefix)
		}
	}
	return prefixes
}

// plan samples all keys, as `holdfast sessions detect` does in a small store.
func (s store) plan(answers detect.Answers, db *int) detect.Plan {
	facts := detect.Store{Version: int(fsm.LatestVersion), Policies: s.policies(), HadUser: map[string]bool{}, DB: db,
		Habits: map[string]session.Habits{}, SetByHand: map[string][]string{}}
	facts.Rules = session.Compile(slices.DeleteFunc(s.policies(), func(p session.Policy) bool { return !session.IsKind(p.Kind) }))
	for _, stats := range s.PrefixStats() {
		facts.HadUser[stats.Prefix] = stats.HadUser
		facts.Habits[stats.Prefix], facts.SetByHand[stats.Prefix] = stats.Habits, stats.SetByHand
	}
	pattern := "*"
	if answers.Prefix != nil {
		pattern = *answers.Prefix + "*"
	}
	var samples []detect.Sample
	for number := range 8 {
		db := strconv.Itoa(number)
		for _, key := range s.in(db, "KEYS", pattern).Items {
			sample := detect.Sample{Key: key.Text, DB: number, Expires: s.in(db, "TTL", key.Text).Text != "-1"}
			switch s.in(db, "TYPE", key.Text).Text {
			case "string":
				sample.Value = []byte(s.in(db, "GET", key.Text).Text)
			case "hash":
				sample.Fields = map[string][]byte{}
				for pair := range slices.Chunk(s.in(db, "HGETALL", key.Text).Items, 2) {
					sample.Fields[pair[0].Text] = []byte(pair[1].Text)
				}
			default:
				continue
			}
			samples = append(samples, sample)
		}
	}
	return detect.Survey(samples, facts.Rules, answers).Decide(facts)
}

// expanded returns a command as the POLICY SET that a node makes of it.
func expanded(command []string) []string {
	if command[1] != "PRESET" {
		return command
	}
	p, _ := detect.Lookup(command[2])
	options := map[string]string{"PREFIX": p.Prefix, "SHAPE": p.Shape}
	for pair := range slices.Chunk(command[3:], 2) {
		options[pair[0]] = pair[1]
	}
	p.Shape = options["SHAPE"]
	policies, _ := p.MarkedPolicies(options["PATH"], int(fsm.LatestVersion))
	return slices.Concat([]string{"POLICY", "SET", options["PREFIX"], "guest", options["GUEST"], fsm.PresetOption, p.Name}, policies)
}
