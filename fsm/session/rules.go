package session

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"holdfast/fsm/session/scan"
)

// Policy is one uncompiled session policy, as POLICY SET takes it. Kind is in lower case.
type Policy struct{ Prefix, Kind, Value string }

// Rule is the combination of all session policies for the keys with one prefix and shape. Durations are in
// milliseconds, and 0 means that the policy is off.
type Rule struct {
	Prefix string
	App    string // identifies the application: the prefix of the outermost rule that this rule inherits from, or else Prefix
	Source

	Fence    int64
	FenceAll bool // FENCE ...,all: a fence drops every write that would recreate a deleted key
	Deletes  bool // FENCE ...,delete: a key is deleted when its user logs out
	Observes bool // FENCE ...,observe: a trial (dry run), in which fences only record what they would drop
	Marks    Marks
	Place    scan.Path // MARK with a path, which implies MarkLogin: a map that gets the mark too; otherwise the zero Path

	// Exempt means FENCE off on a prefix without USER: the operator leaves its sessions unprotected on purpose.
	// It affects only what Holdfast reports.
	Exempt bool

	Lifetime, Idle, Probation int64
	Cap                       int

	// The policy ANONYMOUS says which sessions without a user are evicted at maxmemory. Both fields are false without a
	// path in User.
	EvictsAnonymous bool // ANONYMOUS evict: all of them
	EvictsUnread    bool // ANONYMOUS unread or evict: those that have not been read since their creation
	KeepsAnonymous  bool // ANONYMOUS keep, which differs from no policy only in what Holdfast advises

	distrustsEmpty bool // an empty value is unreadable, as before cluster version 9

	Path  scan.Path
	Group Group // the number under which the index counts the rule's keys
}

// Marks is the policy MARK. It says whether logins get a Mark, and what a fence makes of a write without one: see Fence.
type Marks uint8

const (
	NoMarks    Marks = iota
	MarkLogout       // such a write is late; before cluster version 9, only values on a fenced key get a mark
	MarkLogin        // such a write is a login
)

// MarkPaths returns the paths whose roots may hold a value's mark, the preferred one first.
func (r *Rule) MarkPaths() []*scan.Path {
	if r.Place.String() == "" {
		return []*scan.Path{&r.Path}
	}
	return []*scan.Path{&r.Place, &r.Path}
}

// WithMark returns a copy of a value that has a mark at each of MarkPaths that can take one, or nil if none can. It also
// returns the work, as in scan.Result.Work.
func (r *Rule) WithMark(scanner *scan.Scanner, value []byte, mark Mark) (marked []byte, work int) {
	for _, path := range r.MarkPaths() {
		next, more := scanner.WithMark(*path, value, uint64(mark))
		work += more
		if next != nil {
			value, marked = next, next
		}
	}
	return marked, work
}

// marksAs reports whether the rule puts its marks only where another one does.
func (r *Rule) marksAs(other *Rule) bool {
	return (r.Place.String() == "" || r.Place.MarksAs(other.Place)) && r.Path.MarksAs(other.Path)
}

// Source says which keys under a prefix are sessions, and where their values name the user.
type Source struct {
	Shape scan.Shape
	User  string // the text of Rule.Path; "" if there is no path, in which case no value names a user
	Field string // if not "", sessions are hashes, and the path to the user applies to this hash field
	Ended string // name of a hash field; a session has no user while that field holds a serialized Java 0
	Guest string // the user id that the application stores while nobody is logged in; "" or "off" if none
}

// IsGuest reports whether a user id is the Guest id, which stands for nobody.
func (s *Source) IsGuest(id []byte) bool {
	return s.Guest != "" && string(id) == s.Guest && !strings.EqualFold(s.Guest, "off")
}

// Find returns the user whom a value names at the rule's path, who may be the Guest. An empty value names nobody in any format.
func (r *Rule) Find(scanner *scan.Scanner, value []byte) scan.Result {
	if len(value) == 0 && !r.distrustsEmpty {
		return scan.Result{Outcome: scan.None, Work: 1}
	}
	return scanner.Find(r.Path, value)
}

// WithoutGuest returns found unchanged, unless its user is the Guest id. Then it returns a result without a user.
func (s *Source) WithoutGuest(found scan.Result) scan.Result {
	if s.IsGuest(found.User) {
		return scan.Result{Outcome: scan.None, Work: found.Work}
	}
	return found
}

// kinds maps each kind of session policy to a function that parses a value into a rule. Changing what these functions
// accept needs a new cluster version.
var kinds = map[string]func(r *Rule, value string) error{
	"shape": func(r *Rule, value string) (err error) { r.Shape, err = scan.ParseShape(value); return err },
	"user": func(r *Rule, value string) (err error) {
		r.User = value
		r.Path, err = scan.ParsePath(value)
		return err
	},
	"field":     func(r *Rule, value string) error { r.Field = value; return nil },
	"ended":     func(r *Rule, value string) error { r.Ended = value; return nil },
	"guest":     setGuest,
	"fence":     setFence,
	"mark":      setMarks,
	"lifetime":  func(r *Rule, value string) (err error) { r.Lifetime, err = ParseDuration(value); return err },
	"idle":      func(r *Rule, value string) (err error) { r.Idle, err = ParseDuration(value); return err },
	"probation": func(r *Rule, value string) (err error) { r.Probation, err = ParseDuration(value); return err },
	"cap":       setCap,
	"anonymous": setAnonymous,
}

// IsKind reports whether a kind of policy, in lower case, concerns sessions.
func IsKind(kind string) bool { return kinds[kind] != nil }

// MaxValueBytes limits the length of a session policy's value.
const MaxValueBytes = 1024

// CheckValue returns an error if value is invalid for a kind of policy. IsKind must be true for the kind.
func CheckValue(kind, value string) error {
	if len(value) > MaxValueBytes {
		return errLongValue
	}
	return kinds[kind](new(Rule), value)
}

var errLongValue = fmt.Errorf("the value is longer than %d bytes", MaxValueBytes)

// CheckDialect returns an error if the value of a policy USER or SHAPE is invalid in the dialect of a cluster version,
// with that version's error text, because replies are replicated state. It accepts all other kinds of policy.
func CheckDialect(d scan.Dialect, kind, value string) (err error) {
	switch {
	case kind != "user" && kind != "shape":
	case len(value) > MaxValueBytes:
		err = errLongValue
	case kind == "shape":
		_, err = d.ParseShape(value)
	default:
		_, err = d.ParsePath(value)
	}
	return err
}

// CheckPathWithoutJWT is CheckDialect for the policy USER before cluster version 7.
func CheckPathWithoutJWT(value string) error {
	return CheckDialect(scan.Dialect{NoJWT: true, NoEnvelopes: true}, "user", value)
}

// ErrFenceMode is the error for an invalid option after the duration of a FENCE policy, such as "10m,foo".
var ErrFenceMode = errors.New("only ,all or ,delete and then ,observe may follow the duration, as in 10m,all")

// CutObserve returns the value of a FENCE policy in lower case and without the option ",observe", and reports whether
// it had that option.
func CutObserve(value string) (rest string, observes bool) {
	return strings.CutSuffix(strings.ToLower(value), ",observe")
}

// WithObserve returns the value of a FENCE policy with the option ",observe" if observes is true, and otherwise without
// it.
func WithObserve(value string, observes bool) string {
	value, _ = CutObserve(value)
	if observes {
		return value + ",observe"
	}
	return value
}

func setGuest(r *Rule, value string) error {
	if len(value) > scan.MaxUserBytes {
		return fmt.Errorf("a user has at most %d bytes", scan.MaxUserBytes)
	}
	r.Guest = value
	return nil
}

func setFence(r *Rule, value string) (err error) {
	value, r.Observes = CutObserve(value)
	duration, mode, hasMode := strings.Cut(value, ",")
	r.FenceAll, r.Deletes = mode == "all", mode == "delete"
	if hasMode && !r.FenceAll && !r.Deletes {
		return ErrFenceMode
	}
	r.Fence, err = ParseDuration(duration)
	// r.User and r.Field are already set, because Compile applies USER and FIELD before FENCE
	r.Exempt = r.Fence == 0 && r.User == "" && r.Field == ""
	return err
}

// FenceMode returns the options that follow the duration in the rule's policy FENCE, such as ",all", or "".
func (r *Rule) FenceMode() (mode string) {
	switch {
	case r.FenceAll:
		mode = ",all"
	case r.Deletes:
		mode = ",delete"
	}
	return WithObserve(mode, r.Observes)
}

// ErrMarks is the error for an invalid value of the policy MARK.
var ErrMarks = errors.New("the value is none of logout, login and off")

// IsPlace reports whether a value of the policy MARK is a path, which needs cluster version 9.
func IsPlace(value string) bool { return strings.HasPrefix(value, "@") }

func setMarks(r *Rule, value string) (err error) {
	if IsPlace(value) {
		r.Marks = MarkLogin
		r.Place, err = scan.ParsePlace(value)
		return err
	}
	i := slices.Index([]string{NoMarks: "off", MarkLogout: "logout", MarkLogin: "login"}, strings.ToLower(value))
	if i < 0 {
		return ErrMarks
	}
	r.Marks, r.Place = Marks(i), scan.Path{}
	return nil
}

func setCap(r *Rule, value string) error {
	n, err := strconv.ParseUint(value, 10, 16)
	r.Cap = int(n)
	if (err != nil || n == 0) && !strings.EqualFold(value, "off") {
		return errors.New("the value is neither a number from 1 to 65535 nor off")
	}
	return nil
}

// ParseDuration parses a duration such as 90s, and returns it in milliseconds. The text "off" gives 0.
func ParseDuration(text string) (int64, error) {
	const day = 24 * 3600_000
	text = strings.ToLower(text)
	if text == "off" {
		return 0, nil
	}
	digits := strings.TrimRight(text, "smhd")
	unit := map[string]int64{"ms": 1, "s": 1000, "m": 60_000, "h": 3600_000, "d": day}[text[len(digits):]]
	n, err := strconv.ParseUint(digits, 10, 32)
	if duration := int64(n) * unit; err == nil && 0 < duration && duration <= 3650*day {
		return duration, nil
	}
	return 0, errors.New("the value is neither a duration from 1ms to 3650d, such as 90s, 30m, 12h or 14d, nor off")
}

// CheckUnit refuses a new duration with the ambiguous unit M. ParseDuration still reads M as minutes, because stored
// policies mean that. value may have the options of a FENCE policy after the duration.
func CheckUnit(value string) error {
	duration, _, _ := strings.Cut(value, ",")
	if strings.HasSuffix(duration, "M") {
		return errors.New("the unit M could mean minutes or months: write m, or days as in 30d")
	}
	return nil
}

// Rules holds all compiled session policies. It is immutable.
type Rules struct {
	all          []*Rule      // sorted by prefix
	byFirstByte  [256][]*Rule // the rules that can match a key with this first byte, longest prefix first
	byGroup      map[Group]*Rule
	longestFence int64
	countsReads  bool
	evicts       bool
	tracksReads  bool
}

// Compile combines policies, whose values must have passed CheckValue, into one rule per prefix. A rule inherits from
// the rule of the next shorter prefix, unless it has its own USER or the shorter one has a SHAPE. In those cases it
// belongs to another application.
func Compile(policies []Policy) *Rules {
	policies = slices.Clone(policies)
	slices.SortFunc(policies, func(a, b Policy) int { return cmp.Or(cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(b.Kind, a.Kind)) })
	rules := &Rules{}
	var rule *Rule
	for _, p := range policies {
		if rule == nil || rule.Prefix != p.Prefix {
			rule = &Rule{App: p.Prefix}
			hasUser := p.Kind == "user" // checking the prefix's first policy suffices, because USER sorts before the other kinds
			if outer := rules.outer(p.Prefix); outer != nil && outer.Shape == (scan.Shape{}) && !hasUser {
				*rule = *outer
			}
			rule.Prefix = p.Prefix
			rules.all = append(rules.all, rule)
		}
		_ = kinds[p.Kind](rule, p.Value)
	}
	assignGroups(rules.all)
	rules.byGroup = make(map[Group]*Rule, len(rules.all))
	for _, rule := range slices.Backward(rules.all) {
		rules.byGroup[rule.Group] = rule
		if rule.Field != "" && rule.User == "" {
			_ = kinds["user"](rule, "@text")
		}
		rule.EvictsAnonymous = rule.EvictsAnonymous && rule.User != ""
		rule.EvictsUnread = rule.EvictsUnread && rule.User != ""
		rules.countsReads = rules.countsReads || rule.CountsReads()
		rules.longestFence = max(rules.longestFence, rule.Fence)
		rules.evicts = rules.evicts || rule.Evicts()
		rules.tracksReads = rules.tracksReads || rule.TracksUnread()
		for first := range rules.byFirstByte {
			if rule.Prefix == "" || int(rule.Prefix[0]) == first {
				rules.byFirstByte[first] = append(rules.byFirstByte[first], rule)
			}
		}
	}
	return rules
}

func (r *Rules) outer(prefix string) *Rule {
	for _, rule := range slices.Backward(r.all) {
		if strings.HasPrefix(prefix, rule.Prefix) {
			return rule
		}
	}
	return nil
}

// Match returns the rule for a key: among the rules whose prefix and shape fit, the one with the longest prefix. It
// returns nil if no rule fits.
func (r *Rules) Match(key string) *Rule {
	if key == "" {
		return nil
	}
	for _, rule := range r.byFirstByte[key[0]] {
		if id, ok := strings.CutPrefix(key, rule.Prefix); ok && rule.Shape.Match(id) {
			return rule
		}
	}
	return nil
}

// All returns the rules in the order of their prefixes.
func (r *Rules) All() []*Rule { return r.all }

// Empty reports whether there are no rules, so that no key is a session.
func (r *Rules) Empty() bool { return len(r.all) == 0 }

// Has reports whether there is a rule with exactly this prefix.
func (r *Rules) Has(prefix string) bool { return r.Of(prefix) != nil }

// Of returns the rule with exactly this prefix, or nil.
func (r *Rules) Of(prefix string) *Rule {
	i, found := slices.BinarySearchFunc(r.all, prefix, func(rule *Rule, prefix string) int { return cmp.Compare(rule.Prefix, prefix) })
	if !found {
		return nil
	}
	return r.all[i]
}

// LongestFence returns the longest Fence of all rules.
func (r *Rules) LongestFence() int64 { return r.longestFence }

// HasPrefixOf reports whether a key begins with a rule's prefix of at least the given length, whatever its SHAPE.
func (r *Rules) HasPrefixOf(key string, prefixLength int) bool {
	hasKey := func(rule *Rule) bool { return len(rule.Prefix) >= prefixLength && strings.HasPrefix(key, rule.Prefix) }
	return key != "" && slices.ContainsFunc(r.byFirstByte[key[0]], hasKey)
}

// CountsReads reports whether Rule.CountsReads holds for any rule.
func (r *Rules) CountsReads() bool { return r.countsReads }

// TracksUnread reports whether Rule.TracksUnread holds for any rule.
func (r *Rules) TracksUnread() bool { return r.tracksReads }

// EvictsAnonymous reports whether any rule has ANONYMOUS unread or evict.
func (r *Rules) EvictsAnonymous() bool { return r.evicts }

// SameSources reports whether both sets of rules have the same prefixes and Sources, and so find the same users in the
// same keys.
func (r *Rules) SameSources(other *Rules) bool {
	return slices.EqualFunc(r.all, other.all, func(a, b *Rule) bool { return a.Prefix == b.Prefix && a.Source == b.Source })
}

// CountsReads reports whether the rule has IDLE or PROBATION, under which a read can postpone the end of a session.
func (r *Rule) CountsReads() bool { return r.Idle != 0 || r.Probation != 0 }

// TracksUnread reports whether the rule has a policy that depends on Record.Unread, so that the first read of each
// session must be recorded.
func (r *Rule) TracksUnread() bool { return r.Probation != 0 || r.EvictsUnread }

// Limits reports whether the rule has LIFETIME, IDLE or PROBATION, which can make a key's deadline earlier.
func (r *Rule) Limits() bool { return r.Lifetime != 0 || r.CountsReads() }

// IdleEnd returns the deadline under IDLE for a session whose last use was at the given time. The deadline includes
// some slack, during which further reads need no log entry.
func (r *Rule) IdleEnd(used int64) int64 { return used + r.Idle + max(r.Idle/16, 250) }

// Deadline returns a key's effective deadline: the earliest of the rule's limits and the deadline that the application
// has asked for (0 for none). idleEnd is the deadline under the policy IDLE. If a limit is the earliest, Deadline
// stores it in record.Limit, and the application's deadline in record.Asked.
func (r *Rule) Deadline(record *Record, asked, idleEnd int64) int64 {
	deadline := asked
	record.Limit, record.Asked = NoLimit, 0
	record.Unread = record.Unread && (r.Probation != 0 || r.EvictsUnread && !record.Has(Foreign))
	record.Set(predatesProbation, record.Unread && (r.Probation == 0 || record.Has(predatesProbation)))
	limit := func(applies bool, by Limit, end int64) {
		if applies && !record.Has(Foreign) && (deadline == 0 || end < deadline) {
			deadline, record.Limit, record.Asked = end, by, asked
		}
	}
	limit(r.Lifetime != 0, Lifetime, record.Began+r.Lifetime)
	limit(r.Idle != 0, Idle, idleEnd)
	limit(record.Unread && !record.Has(predatesProbation), Probation, record.Began+r.Probation)
	return deadline
}

// AdoptedDeadline is Deadline for a key whose record and deadline were set under other rules. Reindexing is not a use
// of the session, so an idle time that is already running is not restarted.
func (r *Rule) AdoptedDeadline(record *Record, deadline, now int64) int64 {
	idleEnd := r.IdleEnd(now)
	if record.Limit == Idle {
		idleEnd = min(idleEnd, deadline)
	}
	return r.Deadline(record, record.Wanted(deadline), idleEnd)
}

// NeedsRead reports whether a session with the given deadline could end too early unless a read at the time now is
// recorded in the log.
func (r *Rule) NeedsRead(record Record, deadline, now int64) bool {
	return now >= r.NeedsReadFrom(record, deadline)
}

// NeedsReadFrom returns the earliest time at which NeedsRead is true, or math.MaxInt64 if it never is.
func (r *Rule) NeedsReadFrom(record Record, deadline int64) int64 {
	switch {
	case record.Unread && r.TracksUnread():
		return 0
	case record.Limit == Idle:
		return deadline - r.Idle + 1
	}
	return math.MaxInt64
}
