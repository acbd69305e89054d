package member

import (
	"fmt"
	"strconv"
	"strings"
)

// MinReplicas is the lowest count that removes members. A lower one is a pause, or a mistake.
const MinReplicas = 3

// Scale decides for nodes that are named SET-0, SET-1 and so on. An orchestrator stops those whose ordinal is not below a
// count of replicas. The zero value is for nodes without one, and excludes nobody.
type Scale struct{ Set string }

// SplitOrdinal splits a node id of the form SET-ORDINAL.
func SplitOrdinal(id string) (set string, ordinal int, ok bool) {
	dash := strings.LastIndexByte(id, '-')
	ordinal, err := strconv.Atoi(id[dash+1:])
	if dash < 1 || err != nil || strconv.Itoa(ordinal) != id[dash+1:] {
		return "", 0, false
	}
	return id[:dash], ordinal, true
}

// Excludes reports whether a count of replicas has no room for a node.
func (s Scale) Excludes(replicas int, id string) bool {
	set, ordinal, ok := SplitOrdinal(id)
	return replicas >= MinReplicas && ok && set == s.Set && ordinal >= replicas
}

// IsExtra reports whether a node exists only at some counts. Such nodes take no part in founding a cluster: after a pause,
// three new ones could start before any member does.
func (s Scale) IsExtra(id string) bool { return s.Excludes(MinReplicas, id) }

// CheckRemainder returns an error unless a quorum answers both right after a voter's removal and among the nodes that stay.
// Otherwise the change would stop a cluster that works, or leave its data on too few disks.
func (s Scale) CheckRemainder(voters []Presence, id string, replicas int) error {
	var remain, answer, stay, answerAndStay int
	for _, m := range voters {
		if m.ID == id {
			continue
		}
		remain++
		if m.Present {
			answer++
		}
		if s.Excludes(replicas, m.ID) {
			continue
		}
		stay++
		if m.Present {
			answerAndStay++
		}
	}
	if answer <= remain/2 {
		return fmt.Errorf("without node %q, only %d of %d voters would answer", id, answer, remain)
	}
	stay = max(stay, replicas)
	if answerAndStay <= stay/2 {
		return fmt.Errorf("node %q is needed: only %d of the %d nodes that stay vote and answer", id, answerAndStay, stay)
	}
	return nil
}
