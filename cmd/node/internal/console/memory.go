package console

import (
	"net/http"
	"time"

	"holdfast/fsm"
)

// memoryShare is the API's view of an fsm.MemoryShare.
type memoryShare struct {
	Kind   fsm.MemoryKind `json:"kind"`
	Prefix string         `json:"prefix"`
	Bytes  int64          `json:"bytes"`
}

// smallShares is the kind of the sum of the shares that are not listed.
const smallShares fsm.MemoryKind = "rest"

const (
	memoryInterval = 5 * time.Second // the shortest time between two samples of the keys
	shownShares    = 12
)

// showMemory estimates what uses the memory. The shares name prefixes of all keys in all databases, so the user must be
// allowed to list them all.
func showMemory(r *request) (any, error) {
	for _, command := range []string{"info", "scan"} {
		if err := r.may(command); err != nil {
			return nil, err
		}
	}
	if user := r.aclUser(); user != nil && (user.Confined() || user.LimitsDatabases()) {
		return nil, &apiError{http.StatusForbidden, "NOPERM this user may not list the keys of all applications and databases"}
	}
	node := r.console.Node
	return r.console.memory.get(memoryInterval, func() object {
		memory := node.Status().Memory
		return object{"used": memory.Used, "limit": memory.Limit, "shares": largestShares(node.MemoryShares(), memory.Used)}
	}), nil
}

// largestShares returns the first of the sorted shares, followed by the sum of the others. A share below half a percent
// is among the others, because it rests on few sampled keys, and its prefix may be one user's id.
func largestShares(all []fsm.MemoryShare, used int64) []memoryShare {
	shares, rest := []memoryShare{}, memoryShare{Kind: smallShares}
	for i, share := range all {
		if i < shownShares && share.Bytes > used/200 {
			shares = append(shares, memoryShare{share.Kind, printable(clip(share.Prefix, 256)), share.Bytes})
		} else {
			rest.Bytes += share.Bytes
		}
	}
	if rest.Bytes > 0 {
		shares = append(shares, rest)
	}
	return shares
}
