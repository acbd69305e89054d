package fsm

import (
	"bytes"
	"strings"
)

// touchPolicy is the kind of policy for keys whose TTL is extended again and again, such as sessions. Most writes to
// them are touches: commands that only move the deadline. Under this policy, a touch gets a slightly later deadline
// than it asks for. Until that slack is used up, further touches change nothing, and are answered without a log entry.
//
// The policy's value is the maximum slack, as a share of the requested TTL. No key expires early.
const touchPolicy = "touch"

// cutLocal splits the option ",local" from the value of a touch policy.
func cutLocal(value string) (rest string, local bool) {
	return strings.CutSuffix(strings.ToLower(value), ",local")
}

// touchPolicyOf returns the touch policy of a key, or nil. A key that a SHAPE sets apart from the sessions has none, unless
// the policy's prefix is longer than theirs, and so is meant for it.
func (m *Machine) touchPolicyOf(key []byte) *prefixPolicy {
	policy := m.policies().find(touchPolicy, key)
	if policy != nil && m.since(shapedTouches) && m.ruleOf(view(key)) == nil && m.sessionRules().HasPrefixOf(view(key), len(policy.prefix)) {
		return nil
	}
	return policy
}

// maxDeadline returns the latest deadline that a key may have after a command has requested a deadline (the parameter
// asked). That is the requested deadline plus the slack of the key's touch policy, if there is one.
func (tx *Tx) maxDeadline(key []byte, asked Millis) Millis {
	rule := tx.m.touchPolicyOf(key)
	if rule == nil || asked <= tx.now {
		return asked
	}
	return withSlack(asked, tx.now, rule.number)
}

// withSlack returns the requested deadline, asked, extended by a share of the time from now until that deadline. share
// is in hundredths of a percent.
func withSlack(asked, now Millis, share int64) Millis {
	time, percent := asked-now, Millis(share)
	more := time/wholePercent*percent + time%wholePercent*percent/wholePercent
	if sum, fits := addInts(int64(asked), int64(more)); fits {
		return Millis(sum)
	}
	return asked
}

// extend returns the deadline that a key gets when a command requests a deadline (the parameter asked). The result
// includes the touch policy's slack only if the key already has a deadline, and the requested one is not much earlier.
// Keys whose TTL is set only once, or is cut short, therefore expire exactly as requested.
func (tx *Tx) extend(key []byte, asked Millis) Millis {
	latest := tx.maxDeadline(key, asked)
	if latest == asked {
		return asked
	}
	s := tx.lookup(key)
	switch deadline := tx.requestedDeadline(&s); {
	case deadline == 0 || deadline > latest:
		return asked
	case deadline >= asked:
		return deadline
	}
	return latest
}

// deadlineSuffices reports whether a key's deadline lies between the requested deadline, asked, and maxDeadline, so
// that the command need not change the key.
func (tx *Tx) deadlineSuffices(key []byte, s slot, asked Millis) bool {
	deadline := tx.requestedDeadline(&s)
	return asked > tx.now && deadline >= asked && deadline <= tx.maxDeadline(key, asked)
}

// expireTouch returns the Command.Touch handler of EXPIRE or one of its variants. With a condition such as GT, the
// command always goes through the log.
func expireTouch(name string, unit Millis, absolute bool) Handler {
	return func(tx *Tx, args [][]byte) (Reply, error) {
		if len(args) > 3 {
			return nil, nil
		}
		asked, err := tx.expireArg(args[2], name, unit, absolute)
		if err != nil {
			return nil, err
		}
		switch s := tx.lookup(args[1]); {
		case s.missing():
			return Int(0), nil
		case tx.deadlineSuffices(args[1], s, asked):
			return Int(1), nil
		}
		return nil, nil
	}
}

func getexTouch(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseGetex(args)
	if err != nil || o.expiry == nil {
		return nil, err
	}
	if _, ok, err := getString(tx, args[1]); err != nil || !ok {
		return Nil, err
	}
	if asked, err := o.deadline(tx.Now(), "getex"); err != nil || !tx.deadlineSuffices(args[1], tx.lookup(args[1]), asked) {
		return nil, err
	}
	return getReply(tx, args[1])
}

// onlySetsDeadline reports whether a SET with these options does nothing but set a deadline, provided that the key already has
// the value.
func (o *setOptions) onlySetsDeadline() bool {
	return o.expiry != nil && !o.nx && o.condition.option == ""
}

func setTouch(tx *Tx, args [][]byte) (Reply, error) {
	o, err := parseSet(args, 3)
	if err != nil || !o.onlySetsDeadline() {
		return nil, err
	}
	asked, err := o.deadline(tx.Now(), "set")
	if err != nil || !tx.valueAndDeadlineSuffice(args[1], args[2], asked) {
		return nil, err
	}
	if o.get {
		return Bulk(args[2]), nil
	}
	return OK, nil
}

func setexTouch(tx *Tx, args [][]byte) (Reply, error)  { return touchExpiring(tx, args, 1000) }
func psetexTouch(tx *Tx, args [][]byte) (Reply, error) { return touchExpiring(tx, args, 1) }

func touchExpiring(tx *Tx, args [][]byte, unit Millis) (Reply, error) {
	asked, err := tx.setexArg(args, unit)
	if err != nil || !tx.valueAndDeadlineSuffice(args[1], args[3], asked) {
		return nil, err
	}
	return OK, nil
}

func (tx *Tx) valueAndDeadlineSuffice(key, value []byte, asked Millis) bool {
	s := tx.lookup(key)
	if s.missing() {
		return false
	}
	b, ok := bytesOf(s.value())
	return ok && bytes.Equal(b, value) && tx.deadlineSuffices(key, s, asked)
}
