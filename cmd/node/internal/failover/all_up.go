package failover

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/drill"
)

const (
	gracePeriod = 15 * time.Second // time allowed for a restarting node when the drill ends or is interrupted
	quietWait   = 3 * time.Second  // after waiting this long, the drill prints what it is waiting for
)

// allUpRemarks holds, for each kind of store, the report's sentence about what a successful checkAllUp proves.
var allUpRemarks = map[storeKind]string{
	holdfastKind: "All members of the cluster are up at the end.",
	redisKind:    "Every address serves at the end. The drill cannot tell whether the replicas of Redis are up.",
	unknownKind:  "Every address serves at the end. Without INFO, the drill cannot tell whether other members are up.",
}

var peerField = regexp.MustCompile(`^id=([^,]+),reachable=(\d)`)

// checkAllUp returns an error unless every cluster member is up and every address answers a read. It learns the members
// from INFO, which also works through an agent and with an application's login. observer is the address to which it
// sends INFO.
func (s *store) checkAllUp(observer string) (err error) {
	var members []string
	if s.kind == holdfastKind {
		members, err = workingMembers(s.at(observer).info("raft"))
		if err != nil {
			return err
		}
	}
	for _, at := range s.servers {
		if at.id != "" && !slices.Contains(members, at.id) {
			continue // skip the address of a node that has been removed from the cluster
		}
		if _, err := at.do("GET", s.probeKey); err != nil {
			return fmt.Errorf("%s does not serve: %w", at.addr, err)
		}
	}
	return nil
}

// workingMembers returns the ids of all members, given the fields of INFO raft. It returns an error if a member is
// unreachable or a voter does not acknowledge writes.
func workingMembers(raft map[string]string) ([]string, error) {
	if raft["raft_node_id"] == "" {
		return nil, errors.New("no node answers INFO")
	}
	ids := []string{raft["raft_node_id"]}
	for i := 0; ; i++ {
		peer := peerField.FindStringSubmatch(raft[fmt.Sprint("raft_peer", i)])
		if peer == nil {
			break
		}
		if peer[2] == "0" {
			return nil, fmt.Errorf("%s is down or unreachable", peer[1])
		}
		ids = append(ids, peer[1])
	}
	voters, _ := strconv.Atoi(raft["raft_voters"])
	tolerated, _ := strconv.Atoi(raft["raft_failures_tolerated"])
	if tolerated < (voters-1)/2 {
		return nil, errors.New("a voter does not acknowledge writes (holdfast status names it)")
	}
	return ids, nil
}

func (s *store) awaitAllUp(interrupt context.Context, run *drill.Run, limit time.Duration) error {
	return await(interrupt, run, limit, func() error { return s.checkAllUp(run.Serving()) })
}

// await repeats check until it succeeds, and returns its last result. It gives up once limit has elapsed, or once its
// context has been canceled for gracePeriod.
func await(interrupt context.Context, run *drill.Run, limit time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	defer context.AfterFunc(interrupt, func() { time.AfterFunc(gracePeriod, cancel) })()
	began, isSaid := time.Now(), false
	for {
		err := check()
		if err == nil || !ctxtime.Sleep(ctx, infoInterval) {
			return err
		}
		if !isSaid && time.Since(began) > quietWait {
			run.Say("waiting up to %s: %v", drill.Length(limit), err)
			isSaid = true
		}
	}
}
