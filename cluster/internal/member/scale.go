package member

import (
	"fmt"
	"strconv"
	"strings"
)

// MinReplicas is the lowest replica count at which scaling down removes members. A lower count is taken for a pause of
// the cluster or a mistake, and removes nobody.
const MinReplicas = 3

// Scale applies an orchestrator's replica count to nodes that are named SET-0, SET-1 and so on, as in a Kubernetes
// StatefulSet. The orchestrator stops the nodes whose ordinal is not below the count. The zero value is for nodes
// without an orchestrator, and excludes nobody.
type Scale struct{ Set string }

// SplitOrdinal splits a node id of the form SET-ORDINAL.
func SplitOrdinal(id string) (set string, ordinal int, ok bool) {
	set, digits, _ := strings.CutLast(id, "-")
	ordinal, err := strconv.Atoi(digits)
	if set == "" || err != nil || strconv.Itoa(ordinal) != digits {
		return "", 0, false
	}
	return set, ordinal, true
}

// Excludes reports whether the orchestrator stops the node id at the given replica count. It is false for counts below
// MinReplicas.
func (s Scale) Excludes(replicas int, id string) bool {
	set, ordinal, ok := SplitOrdinal(id)
	return replicas >= MinReplicas && ok && set == s.Set && ordinal >= replicas
}

// IsExtra reports whether a node's ordinal is MinReplicas or higher, so that scaling down can remove it. Such nodes
// take no part in bootstrapping. Otherwise three new ones could start after a pause of the cluster, before any member
// does, and bootstrap a second cluster.
func (s Scale) IsExtra(id string) bool { return s.Excludes(MinReplicas, id) }

// CheckRemainder returns an error if the voter id must not be removed yet. A quorum has to answer both among all
// remaining voters, and among those that stay at the given replica count. Without that check, the removal could stop a
// working cluster, or leave its data on too few disks.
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
