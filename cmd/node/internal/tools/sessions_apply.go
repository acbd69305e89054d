package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/plural"
	"holdfast/cmd/node/internal/retry"
	"holdfast/cmd/node/transfer"
	"holdfast/fsm"
	"holdfast/fsm/session/preset"
)

// apply implements --apply: it sets the policies for each detected framework about which the sample leaves no doubt. It
// succeeds only if the cluster then identifies the users of all detected applications. Unless db is negative, it skips
// the applications that have no session in that database.
func (d *detectCommand) apply(w io.Writer, conn redis.Conn, sampled transfer.Sampled, db int) error {
	if err := checkApplicable(sampled); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	findings, err := d.detect(w, sampled)
	defer d.reportPolicies(w, sampled, findings)
	if err != nil {
		return err
	}
	stats, err := d.awaitIndex(conn)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if sampled.Partial {
		fmt.Fprintln(w, "The sample is only a part of the keys. If an application is missing below, give its --prefix.")
	}
	isElsewhere := func(f preset.Finding) bool { return db >= 0 && !slices.Contains(f.Databases(), db) }
	findings = slices.DeleteFunc(slices.Clone(findings), isElsewhere)
	if len(findings) == 0 {
		return fmt.Errorf("nothing was changed: the keys that look like sessions lie outside database %d", db)
	}
	// Drop the detected applications whose only evidence is a preset's default key prefix, unless there are no others.
	// Their keys are probably not sessions, and must not fail the setup of a real application.
	if plain := slices.DeleteFunc(slices.Clone(findings), preset.Finding.IsFaint); len(plain) > 0 {
		findings = plain
	}
	var failures []error
	for _, f := range findings {
		printFinding(w, f)
		if !isExempt(w, f, sampled) {
			s := newAssessment(f, sampled)
			s.known = stats[s.rule.Prefix]
			failures = append(failures, d.protect(w, conn, s, s.objection(db), s.doubt()))
		}
	}
	return errors.Join(failures...)
}

func checkApplicable(sampled transfer.Sampled) error {
	switch {
	case sampled.Policies == nil && sampled.Version == 0:
		return errors.New("--apply needs a Holdfast cluster, and an ACL user who may run INFO and POLICY")
	case sampled.Policies == nil || sampled.Version == 0 || sampled.Denied > 0:
		return errors.New("--apply needs an ACL user who may run INFO and POLICY and read all keys, such as the operator")
	case sampled.Version < fsm.VersionSessionMarks:
		return fmt.Errorf("--apply needs cluster version %d, and the cluster runs version %d", fsm.VersionSessionMarks, sampled.Version)
	}
	return nil
}

// protect sets the policies of one application. objection, unless it is "", is a reason to change nothing; doubt,
// unless it is "", is a reason to set only the TOUCH policy. Either makes protect print advice and return an error.
func (d *detectCommand) protect(w io.Writer, conn redis.Conn, s *assessment, objection, doubt string) error {
	prefix := preset.Quote(s.found.Prefix)
	undecided := fmt.Errorf("the sessions under the prefix %s need your decision", prefix)
	if objection != "" {
		fmt.Fprintf(w, "Nothing was changed here, because %s.\n", objection)
		if doubt != "" {
			fmt.Fprintf(w, "Also, %s.\n", doubt)
		}
		adviseByHand(w, s.found, s.sampled)
		return undecided
	}
	if doubt != "" {
		err := setTouch(w, conn, s)
		fmt.Fprintf(w, "No session policy was set here, because %s.\n", doubt)
		adviseByHand(w, s.found, s.sampled)
		return errors.Join(err, undecided)
	}
	if err := d.applyPolicies(w, conn, s); err != nil {
		return fmt.Errorf("prefix %s: %w", prefix, err)
	}
	return nil
}

// setTouch sets the TOUCH policy for the sessions in s if that saves writes. TOUCH affects every key under the prefix,
// even keys that do not match the SHAPE of the session ids. If the prefix is not clearly reserved for sessions,
// setTouch therefore never sets the policy, though it may propose it.
func setTouch(w io.Writer, conn redis.Conn, s *assessment) error {
	touch, ok := s.sampled.ProposeTouch(s.found)
	if !ok || s.rule.Prefix != s.found.Prefix {
		return nil
	}
	if !s.found.IsNamedForSessions() {
		if s.found.Doubt == "" {
			adviseTouch(w, s.found, s.sampled)
		}
		return nil
	}
	command := []string{"POLICY", "SET", s.rule.Prefix, "TOUCH", touch.Value}
	if err := setPolicy(w, conn, command, command); err != nil {
		return err
	}
	fmt.Fprintln(w, "    ", touch.Caveat)
	return nil
}

func (d *detectCommand) applyPolicies(w io.Writer, conn redis.Conn, s *assessment) error {
	command, shown := s.change()
	if command == nil {
		fmt.Fprintln(w, "The session policy in force stays.")
	} else if err := setPolicy(w, conn, command, shown...); err != nil {
		return err
	}
	if err := setTouch(w, conn, s); err != nil {
		return err
	}
	s.printCaveats(w)
	err := d.reportIndex(w, conn, s.rule.Prefix)
	if s.lacksShape() && !s.mayNarrow() && keysOf(s.tried) > keysOf(s.found) {
		return errors.Join(err, errors.New("the policy in force also applies to keys that are no sessions"))
	}
	if err != nil {
		return err
	}
	return setAnonymous(w, conn, s)
}

// reportIndex prints how many sessions and users the cluster has indexed under a prefix. It returns an error if a
// revoke could miss sessions there.
func (d *detectCommand) reportIndex(w io.Writer, conn redis.Conn, prefix string) error {
	stats, err := d.awaitIndex(conn)
	if err != nil {
		return err
	}
	s := stats[prefix]
	fmt.Fprintf(w, "The cluster knows %s of %s here, and %d without a user.\n",
		plural.Of(s.Sessions, "session"), plural.Of(s.Users, "user"), s.Anonymous)
	switch {
	case s.Unreadable > 0:
		return fmt.Errorf("the policy is in force, but cannot read %s, which a revoke can miss: SESSION EXPLAIN says why",
			plural.Of(s.Unreadable, "key"))
	case s.Sessions == 0:
		return errors.New("the policy is in force, but finds no user: log in, and run this again")
	}
	return nil
}

func setPolicy(w io.Writer, conn redis.Conn, command []string, shown ...[]string) error {
	if _, err := conn.Do(command[0], redis.Args{}.AddFlat(command[1:])...); err != nil {
		return fmt.Errorf("%s: %w", cliLine(command), err)
	}
	for _, words := range shown {
		fmt.Fprintln(w, "Set:", cliLine(words))
	}
	return nil
}

// prefixStats is one element of the reply to SESSION STATS: the session counts under one key prefix.
type prefixStats struct {
	Prefix     string `redis:"prefix"`
	Keys       int    `redis:"keys"`
	Sessions   int    `redis:"sessions"`
	Users      int    `redis:"users"`
	Anonymous  int    `redis:"anonymous"`
	Unreadable int    `redis:"unreadable"`
	Indexing   bool   `redis:"indexing"`
	Warning    string `redis:"warning"`
}

// hasFoundUsers reports whether the prefix's policy has ever identified a user. If there are no sessions at present, it
// relies on Warning, which a policy gets if it has at least three keys and has never found a user.
func (s prefixStats) hasFoundUsers() bool { return s.Sessions > 0 || s.Keys > 2 && s.Warning == "" }

// awaitIndex waits until the cluster has indexed every key under the current policies, and returns SESSION STATS by
// prefix.
func (d *detectCommand) awaitIndex(conn redis.Conn) (all map[string]prefixStats, err error) {
	err = retry.Poll(context.Background(), cmp.Or(d.Timeout, time.Hour), func() error {
		var indexing bool
		all, indexing, err = readStats(conn)
		if err != nil {
			return retry.Final(err)
		}
		if indexing {
			return errors.New("the cluster is still indexing its sessions: run this again, or raise --timeout")
		}
		return nil
	})
	return all, err
}

func readStats(conn redis.Conn) (all map[string]prefixStats, indexing bool, err error) {
	replies, err := redis.Values(conn.Do("SESSION", "STATS"))
	if err != nil {
		return nil, false, fmt.Errorf("SESSION STATS: %w", err)
	}
	all = map[string]prefixStats{}
	for _, reply := range replies {
		var s prefixStats
		fields, _ := reply.([]any)
		if err := redis.ScanStruct(fields, &s); err != nil {
			return nil, false, fmt.Errorf("SESSION STATS: %w", err)
		}
		all[s.Prefix] = s
		indexing = indexing || s.Indexing
	}
	return all, indexing, nil
}
