package fsm

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"holdfast/fsm/session"
	"holdfast/fsm/wire"
)

// policies is the list of key policies: rules, set with POLICY, for the keys that begin with a prefix. It is replicated
// state, so every node follows a rule from the same entry on. The list is sorted by kind, then by prefix. A change
// builds a new slice, because readers and snapshots may hold the old one.
type policies []prefixPolicy

type prefixPolicy struct {
	kind, prefix, value string
	number              int64 // value parsed as a number, for the kinds in policyKinds
	local               bool  // whether a touch policy has the option ",local", which permits answering TTL extensions locally: see Grant
	ofPreset            bool  // the policy comes from POLICY PRESET; always false if it was set before VersionLastingTrials
	planned             bool  // the policy comes from holdfast sessions detect --apply, or may: see PlannedOption
}

// policies returns the current key policies. It takes no lock.
func (m *Machine) policies() policies { return *m.policyList.Load() }

// policyKinds maps each kind of policy that does not belong to package session to the parser of its value.
var policyKinds = map[string]func(value string) (number int64, err error){
	AcceptPolicy: parseAccept,
	evictPolicy:  parseEvictionClass,
	touchPolicy:  parsePercent,
}

const fencePolicy, markPolicy, guestPolicy, anonymousPolicy = "fence", "mark", "guest", "anonymous"

// KnowsPolicy reports whether this release supports a kind of policy. A new kind needs a new cluster version.
func KnowsPolicy(kind string) bool { return policyVersion(kind) != 0 }

// policyVersion returns the first cluster version that has a kind of policy, or 0 if the kind is unknown.
func policyVersion(kind string) Version {
	kind = strings.ToLower(kind)
	switch {
	case kind == AcceptPolicy:
		return VersionAccept
	case policyKinds[kind] != nil:
		return keyPolicies
	case kind == markPolicy:
		return VersionSessionMarks
	case kind == guestPolicy:
		return VersionGuests
	case kind == anonymousPolicy:
		return VersionFullStore
	case session.IsKind(kind):
		return sessionPolicies
	}
	return 0
}

func errUnknownPolicy(kind string) error {
	return NewError("ERR", fmt.Sprintf("unknown policy '%.128s'. Try POLICY HELP.", kind))
}

const (
	maxPolicies     = 1000
	maxPolicyPrefix = 1024 // maximum length of a policy's prefix, in bytes
)

var errLongPrefix = NewError("ERR", fmt.Sprintf("the prefix is longer than %d bytes", maxPolicyPrefix))

func newPolicy(prefix, kind, value string) (prefixPolicy, error) {
	kind = strings.ToLower(kind)
	if len(prefix) > maxPolicyPrefix {
		return prefixPolicy{}, errLongPrefix
	}
	if !KnowsPolicy(kind) {
		return prefixPolicy{}, errUnknownPolicy(kind)
	}
	if session.IsKind(kind) {
		if err := session.CheckValue(kind, value); err != nil {
			return prefixPolicy{}, NewError("ERR", strings.ToUpper(kind)+": "+err.Error())
		}
		return prefixPolicy{kind: kind, prefix: prefix, value: value}, nil
	}
	rest, local := value, false
	if kind == touchPolicy {
		rest, local = cutLocal(value)
	}
	number, err := policyKinds[kind](rest)
	return prefixPolicy{kind: kind, prefix: prefix, value: value, number: number, local: local}, err
}

// search returns the number of policies that sort at or before the given kind and prefix.
func (p policies) search(kind string, prefix []byte) int {
	return sort.Search(len(p), func(i int) bool {
		return p[i].kind > kind || p[i].kind == kind && p[i].prefix > string(prefix)
	})
}

// find returns the policy of a kind that applies to a key, which is the one with the longest matching prefix, or nil if
// none matches.
func (p policies) find(kind string, key []byte) *prefixPolicy {
	for {
		// All policies that match key sort at or before index i. If p[i] does not match, a matching prefix is at most
		// as long as what p[i] has in common with key, so retry with that part.
		i := p.search(kind, key) - 1
		if i < 0 || p[i].kind != kind {
			return nil
		}
		common := 0
		for common < min(len(key), len(p[i].prefix)) && key[common] == p[i].prefix[common] {
			common++
		}
		if common == len(p[i].prefix) {
			return &p[i]
		}
		key = key[:common]
	}
}

// at returns the policy of a kind that has exactly the given prefix, or nil.
func (p policies) at(kind, prefix string) *prefixPolicy {
	if found := p.find(kind, []byte(prefix)); found != nil && found.prefix == prefix {
		return found
	}
	return nil
}

// has reports whether there are policies of a kind.
func (p policies) has(kind string) bool {
	return slices.ContainsFunc(p, func(one prefixPolicy) bool { return one.kind == kind })
}

// with returns a copy of the list that contains added, in place of any policy of the same kind and prefix.
func (p policies) with(added prefixPolicy) policies {
	i := p.search(added.kind, []byte(added.prefix))
	if i > 0 && p[i-1].kind == added.kind && p[i-1].prefix == added.prefix {
		changed := slices.Clone(p)
		changed[i-1] = added
		return changed
	}
	return slices.Insert(slices.Clone(p), i, added)
}

// encode serializes the policies for an AUX field of the snapshot:
//
//	count | { kind | prefix | value } | { the position of a policy that a preset has set } |
//	{ count + the position of a planned policy }
func (p policies) encode() []byte {
	var e wire.Encoder
	e.Uint(uint64(len(p)))
	for _, one := range p {
		e.String(one.kind)
		e.String(one.prefix)
		e.String(one.value)
	}
	for i, one := range p {
		if one.ofPreset {
			e.Uint(uint64(i))
		}
	}
	for i, one := range p {
		if one.planned {
			e.Uint(uint64(len(p) + i))
		}
	}
	return e.Buf
}

func decodePolicies(data []byte) (policies, error) {
	var all policies
	d := wire.Decoder{Buf: data}
	for range min(d.Count(), maxPolicies) {
		kind, prefix, value := d.String(), d.String(), d.String()
		if d.Err != nil {
			break
		}
		if !KnowsPolicy(kind) {
			return nil, fmt.Errorf("policy %.64q: %w", kind, ErrUnsupported)
		}
		one, err := newPolicy(prefix, kind, value)
		if err != nil {
			return nil, err
		}
		all = all.with(one)
	}
	for d.Left() > 0 && d.Err == nil {
		switch i, count := d.Uint(), uint64(len(all)); {
		case i < count:
			all[i].ofPreset = true
		case i < 2*count:
			all[i-count].planned = true
		default:
			d.Fail()
		}
	}
	return all, d.Err
}

var errPercent = NewError("ERR", "the value is not a percentage from 0% to 100%, such as 1% or 0.25%")

// wholePercent is 100% in the unit of parsePercent: hundredths of a percent.
const wholePercent = 10_000

// parsePercent parses a percentage with up to two decimals, and returns it in hundredths of a percent.
func parsePercent(text string) (int64, error) {
	number, isPercent := strings.CutSuffix(text, "%")
	whole, decimals, hasDecimals := strings.Cut(number, ".")
	if !isPercent || whole == "" || len(whole) > 3 || hasDecimals && decimals == "" || len(decimals) > 2 {
		return 0, errPercent
	}
	n, err := strconv.ParseUint(whole+(decimals + "00")[:2], 10, 32)
	if err != nil || n > wholePercent {
		return 0, errPercent
	}
	return int64(n), nil
}
