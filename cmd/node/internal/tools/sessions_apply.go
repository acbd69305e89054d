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

// apply sets the policies of the findings that leave no doubt. It succeeds if the cluster then knows the users of all findings.
func (d *detectCommand) apply(w io.Writer, conn redis.Conn, sampled transfer.Sampled) error {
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
	if sampled.Keys >= d.Samples {
		fmt.Fprintln(w, "The sample is only a part of the keys. If an application is missing below, give its --prefix.")
	}
	// What is probably other data must not fail the set-up of an application.
	if plain := slices.DeleteFunc(slices.Clone(findings), preset.Finding.IsFaint); len(plain) > 0 {
		findings = plain
	}
	var failures []error
	for _, f := range findings {
		printFinding(w, f)
		p := protect(f, sampled, stats)
		if p.doubt != "" {
			fmt.Fprintf(w, "Nothing was changed here, because %s.\n", p.doubt)
			adviseByHand(w, f)
			failures = append(failures, fmt.Errorf("the sessions under the prefix %s need your decision", preset.Quote(f.Prefix)))
		} else if err := d.carryOut(w, conn, p); err != nil {
			failures = append(failures, fmt.Errorf("prefix %s: %w", preset.Quote(f.Prefix), err))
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

// carryOut sends the commands of a protection, and reports what the cluster knows afterwards.
func (d *detectCommand) carryOut(w io.Writer, conn redis.Conn, p protection) error {
	if p.commands == nil {
		fmt.Fprintln(w, "The session policy in force stays.")
	}
	for _, command := range p.commands {
		if err := setPolicy(w, conn, command); err != nil {
			return err
		}
	}
	if p.touch.Value != "" {
		if err := setPolicy(w, conn, []string{"POLICY", "SET", p.prefix, "TOUCH", p.touch.Value}); err != nil {
			return err
		}
		fmt.Fprintln(w, "    ", p.touch.Caveat)
	}
	stats, err := d.awaitIndex(conn)
	if err != nil {
		return err
	}
	s := stats[p.prefix]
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

func setPolicy(w io.Writer, conn redis.Conn, command []string) error {
	if _, err := conn.Do(command[0], redis.Args{}.AddFlat(command[1:])...); err != nil {
		return fmt.Errorf("%s: %w", cliLine(command), err)
	}
	fmt.Fprintln(w, "Set:", cliLine(command))
	return nil
}

// prefixStats is an element of the reply to SESSION STATS.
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

// hasFoundUsers relies on the warning about a policy that has three keys and has never found a user.
func (s prefixStats) hasFoundUsers() bool { return s.Sessions > 0 || s.Keys > 2 && s.Warning == "" }

// awaitIndex returns SESSION STATS by prefix, when the policies have reached every key.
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
