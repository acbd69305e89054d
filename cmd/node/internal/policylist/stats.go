package policylist

import (
	"fmt"

	"github.com/gomodule/redigo/redis"

	"holdfast/fsm/session"
)

// Stats is one element of the reply to SESSION STATS: the counts under one key prefix.
type Stats struct {
	Prefix     string `redis:"prefix"`
	Keys       int    `redis:"keys"`
	Sessions   int    `redis:"sessions"`
	Users      int    `redis:"users"`
	Anonymous  int    `redis:"anonymous"`
	Unreadable int    `redis:"unreadable"`
	Indexing   bool   `redis:"indexing"`
	Warning    string `redis:"warning"`

	// These are zero before cluster version 9.
	MarksKept       uint64 `redis:"marks-kept"`
	MarksLost       uint64 `redis:"marks-lost"`
	LoginsOnNewIDs  uint64 `redis:"logins-on-new-ids"`
	LoginsOnOldIDs  uint64 `redis:"logins-on-old-ids"`
	UnmarkedChanges uint64 `redis:"unmarked-changes"`
	SetByHand       string `redis:"set-by-hand"`
}

// Habits returns the counts of how the application treats marks and session ids.
func (s Stats) Habits() session.Habits {
	return session.Habits{Kept: s.MarksKept, Lost: s.MarksLost, Renewed: s.LoginsOnNewIDs, Reused: s.LoginsOnOldIDs, Changed: s.UnmarkedChanges}
}

// HadUser reports whether the prefix's policy has ever found a user, or may yet. Without sessions, it relies on the Warning
// of a policy that has three keys and has never found one.
func (s Stats) HadUser() bool { return s.Sessions > 0 || s.Keys > 2 && s.Warning == "" }

// ParseStats is like Parse for a reply to SESSION STATS, and returns its elements by prefix.
func ParseStats(reply any, err error) (map[string]Stats, error) {
	replies, err := redis.Values(reply, err)
	all := map[string]Stats{}
	for _, reply := range replies {
		var s Stats
		fields, _ := reply.([]any)
		if err := redis.ScanStruct(fields, &s); err != nil {
			return nil, fmt.Errorf("SESSION STATS: %w", err)
		}
		all[s.Prefix] = s
	}
	return all, err
}
