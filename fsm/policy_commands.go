package fsm

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/session/scan"
)

var policyCommands = []Command{
	{Name: "POLICY", Arity: -2, Group: "server", Since: notInRedis,
		Summary: "Manages key-prefix policies.", Cost: "See each subcommand", Subcommands: []Command{
			{Name: "DEL", Arity: -3, Flags: Write | Admin | NoScript | NoMulti, Group: "server", Since: notInRedis,
				Summary: "Deletes the policies of a prefix, or some kinds of them.", Syntax: "prefix [kind ...]",
				Cost: "O(N) for N policies", Run: policyDelCommand, OptionsVersion: policyDelVersion},
			{Name: "LIST", Arity: 2, Flags: ReadOnly | Admin | NoScript, Group: "server", Since: notInRedis,
				Summary: "Lists the prefix, the kind and the value of all policies.",
				Cost:    "O(N) for N policies", Run: policyListCommand},
			{Name: "SET", Arity: -5, Flags: Write | Admin | NoScript | NoMulti, Group: "server", Since: notInRedis,
				Summary: "Sets policies for all keys that begin with a prefix. If several prefixes match, the longest one applies. TOUCH: a key may expire later than asked, by at most this percentage, so that fewer commands have to write; with ,local behind it, an agent or node answers a touch from the read before it. EVICT: at maxmemory, a key is evicted before all others (first), or never. ACCEPT: a comma-separated list of the issues of session detection that you have accepted, which affects no key. The other kinds concern sessions; an empty value deletes such a policy.",
				Syntax:  "prefix <TOUCH percentage | EVICT class | ACCEPT issues | USER path | GUEST user | FIELD field | ENDED field | SHAPE shape | FENCE duration | MARK <mode | path> | LIFETIME duration | IDLE duration | CAP count | PROBATION duration | ANONYMOUS action> [kind value ...]",
				Cost:    "O(N) for N policies", Run: policySetCommand, OptionsVersion: policySetVersion},
			{Name: "TEST", use: managesKey, Arity: 3, Flags: ReadOnly | Fast, Keys: KeySpec{First: 2, Last: 2, Step: 1}, Group: "server", Since: notInRedis,
				Summary: "Returns the policies that apply to a key, in the form of POLICY LIST.", Syntax: "key",
				Cost: "O(log N) for N policies", Run: policyTestCommand},
		}},
}

func policySetVersion(args [][]byte) (v Version) {
	if len(args) > 5 {
		v = policyLists
	}
	for i := 3; i < len(args); i += 2 {
		v = max(v, policyVersion(string(args[i])))
		if i+1 == len(args) {
			break
		}
		_, observes := session.CutObserve(string(args[i+1]))
		_, local := cutLocal(string(args[i+1]))
		if is(args[i], "FENCE") && observes {
			v = max(v, fenceTrials)
		}
		if is(args[i], PresetOption) {
			v = max(v, VersionLastingTrials)
		}
		if is(args[i], "TOUCH") && local {
			v = max(v, VersionLocalTouches)
		}
		if is(args[i], "USER") {
			v = max(v, pathVersion(string(args[i+1])))
		}
		if is(args[i], "SHAPE") {
			v = max(v, shapeVersion(string(args[i+1])))
		}
		if is(args[i], PlannedOption) || is(args[i], "MARK") && session.IsPlace(string(args[i+1])) {
			v = max(v, VersionDescent)
		}
		if is(args[i], "ANONYMOUS") && is(args[i+1], "unread") {
			v = max(v, VersionUnread)
		}
	}
	return v
}

// pathVersion returns the first cluster version that has all forms in a path, or 0 if every version has them.
func pathVersion(text string) Version {
	path, _ := scan.ParsePath(text) // an invalid path fails at any version
	switch {
	case path.HasEnvelope():
		return VersionEnvelopes
	case path.ReadsJWT():
		return VersionJWT
	}
	return 0
}

// shapeVersion is like pathVersion, for a shape.
func shapeVersion(text string) Version {
	shape, _ := scan.ParseShape(text)
	if shape.HasAlternatives() {
		return VersionShapeLists
	}
	return 0
}

// dialect returns the syntax of paths and shapes in the current entry's cluster version.
func (tx *Tx) dialect() scan.Dialect {
	return scan.Dialect{NoJWT: !tx.since(VersionJWT), NoEnvelopes: !tx.since(VersionEnvelopes), NoShapeLists: !tx.since(VersionShapeLists)}
}

func policyDelVersion(args [][]byte) (v Version) {
	for _, kind := range args[min(3, len(args)):] {
		v = max(v, policyVersion(string(kind)))
	}
	return v
}

// knowsPolicy reports whether the given kind of policy exists in the current entry's cluster version. The kinds of
// version 2 are always known, because they are as old as POLICY itself.
func (tx *Tx) knowsPolicy(kind string) bool {
	return KnowsPolicy(kind) && tx.since(policyVersion(kind)) || policyVersion(kind) == keyPolicies
}

var errTouchOption = NewError("ERR", "TOUCH: only ,local may follow the percentage, as in 5%,local")

// checkPolicy validates a new policy by the rules that depend on the entry's cluster version. newPolicy cannot apply
// these rules, because it also loads policies that earlier versions have stored.
func (tx *Tx) checkPolicy(prefix, kind, value string) error {
	if !tx.since(checkedPolicies) {
		return checkPolicyV3(kind, value)
	}
	rest, _ := cutLocal(value)
	start, _, isPattern := strings.Cut(prefix, "*")
	switch {
	case isPattern:
		return NewError("ERR", fmt.Sprintf(
			"a prefix is not a pattern, so %q would match only keys with that asterisk: use the prefix %q", prefix, start))
	case kind == touchPolicy && strings.Contains(rest, "%,"):
		return errTouchOption
	case kind == markPolicy && session.IsPlace(value) && len(value) <= session.MaxValueBytes && !tx.since(VersionDescent):
		return NewError("ERR", "MARK: "+session.ErrMarks.Error())
	case kind == anonymousPolicy && !tx.since(VersionUnread):
		return checkAnonymousV7(value)
	}
	return nil
}

// withPolicy returns a copy of the given policies with one kind-value pair of POLICY SET applied. An empty value
// deletes a session policy.
func (tx *Tx) withPolicy(all policies, prefix, kind, value string) (policies, error) {
	kind = strings.ToLower(kind)
	switch {
	case len(prefix) > maxPolicyPrefix:
		return nil, errLongPrefix
	case !tx.knowsPolicy(kind):
		return nil, errUnknownPolicy(kind)
	case value == "" && session.IsKind(kind):
		return slices.DeleteFunc(slices.Clone(all), func(p prefixPolicy) bool { return p.prefix == prefix && p.kind == kind }), nil
	}
	if err := tx.checkPolicy(prefix, kind, value); err != nil {
		return nil, err
	}
	err := session.CheckDialect(tx.dialect(), kind, value)
	if err != nil {
		return nil, NewError("ERR", strings.ToUpper(kind)+": "+err.Error())
	}
	added, err := newPolicy(prefix, kind, value)
	if err != nil {
		return nil, err
	}
	return all.with(added), nil
}

func policySetCommand(tx *Tx, args [][]byte) (Reply, error) {
	if len(args)%2 == 0 || len(args) > 5 && !tx.since(policyLists) {
		return nil, ErrArity("policy|set")
	}
	prefix, changed := string(args[2]), tx.m.policies()
	if len(args) == 5 && is(args[3], PlannedOption) && tx.since(VersionDescent) {
		tx.visits(len(changed))
		tx.setPolicies(changed.asPlanned(prefix, string(args[4])))
		return OK, nil
	}
	byHand, preset := tx.cutPreset(args[3:])
	var err error
	for i := 0; i < len(byHand); i += 2 {
		if i > 0 {
			// Count against the request's work limit only from the second kind-value pair on. Cluster version 2 allows
			// only one pair and counts no work for it, and its entries must replay unchanged.
			tx.visits(len(changed))
		}
		changed, err = tx.withPolicy(changed, prefix, string(byHand[i]), string(byHand[i+1]))
		if err != nil {
			return nil, err
		}
	}
	if len(preset) > 0 {
		changed, err = tx.withPreset(changed, prefix, preset)
	} else {
		err = tx.checkTrial(tx.m.policies(), changed, prefix)
	}
	if err != nil {
		return nil, err
	}
	if len(changed) > maxPolicies {
		return nil, NewError("ERR", "too many policies: POLICY DEL deletes those that are not needed")
	}
	if tx.since(checkedPolicies) {
		tx.charge(len(changed) * len(changed))
		if err := session.CheckChange(tx.m.policies().ofSessions(), changed.ofSessions()); err != nil {
			return nil, NewError("ERR", err.Error())
		}
	}
	tx.setPolicies(changed)
	return OK, nil
}

func policyDelCommand(tx *Tx, args [][]byte) (Reply, error) {
	prefix, kinds := string(args[2]), args[3:]
	for _, kind := range kinds {
		if !tx.knowsPolicy(string(kind)) {
			return nil, errUnknownPolicy(string(kind))
		}
	}
	before := tx.m.policies()
	left := slices.DeleteFunc(slices.Clone(before), func(p prefixPolicy) bool {
		return p.prefix == prefix &&
			(len(kinds) == 0 || slices.ContainsFunc(kinds, func(kind []byte) bool { return strings.EqualFold(p.kind, string(kind)) }))
	})
	if err := tx.checkTrial(before, left, prefix); err != nil {
		return nil, err
	}
	tx.setPolicies(left)
	return Int(int64(len(before) - len(left))), nil
}

func policyListCommand(tx *Tx, _ [][]byte) (Reply, error) {
	byPrefix := slices.Clone(tx.m.policies())
	slices.SortStableFunc(byPrefix, func(a, b prefixPolicy) int { return strings.Compare(a.prefix, b.prefix) })
	return byPrefix.reply(), nil
}

func policyTestCommand(tx *Tx, args [][]byte) (Reply, error) {
	return tx.m.policiesOf(args[2]).reply(), nil
}

// policiesOf returns the policies that apply to a key.
func (m *Machine) policiesOf(key []byte) (hold policies) {
	all, rule := m.policies(), m.ruleOf(view(key))
	for i, p := range all {
		if i > 0 && all[i-1].kind == p.kind {
			continue
		}
		switch {
		case p.kind == touchPolicy:
			if found := m.touchPolicyOf(key); found != nil {
				hold = append(hold, *found)
			}
		case !session.IsKind(p.kind):
			if found := all.find(p.kind, key); found != nil {
				hold = append(hold, *found)
			}
		case rule != nil:
			// A session rule inherits policies from shorter prefixes, but only as far as its application's outermost
			// prefix, Rule.App.
			if found := all.find(p.kind, []byte(rule.Prefix)); found != nil && len(found.prefix) >= len(rule.App) {
				hold = append(hold, *found)
			}
		}
	}
	return hold
}

func (p policies) reply() Reply {
	var b Builder
	b.Array(len(p))
	for _, one := range p {
		b.Array(3)
		b.BulkString(one.prefix)
		b.BulkString(one.kind)
		b.BulkString(one.value)
	}
	return b.Reply()
}
