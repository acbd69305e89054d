package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/internal/drill"
)

func TestWorkingMembers(t *testing.T) {
	const others = "raft_node_id:a raft_peer0:id=b,reachable=1,clock_skew_ms=0 "
	for info, want := range map[string]string{
		"": "no node answers",
		"raft_node_id:a raft_voters:1 raft_failures_tolerated:0":                       "[a]",
		others + "raft_voters:2 raft_failures_tolerated:0":                             "[a b]",
		others + "raft_peer1:id=c,reachable=1 raft_voters:3 raft_failures_tolerated:1": "[a b c]",
		others + "raft_peer1:id=c,reachable=1 raft_voters:3 raft_failures_tolerated:0": "does not acknowledge",
		others + "raft_peer1:id=c,reachable=0 raft_voters:2 raft_failures_tolerated:0": "c is down",
	} {
		got := fmt.Sprint(workingMembers(infoFields(strings.ReplaceAll(info, " ", "\r\n"))))
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", info, got, want)
		}
	}
}

func TestAwait(t *testing.T) {
	const never = time.Hour
	for _, test := range []struct {
		name                         string
		limit, interrupt, back, ends time.Duration
	}{
		{"a node that is restarting at the end", gracePeriod, never, 5 * time.Second, 5 * time.Second},
		{"the same after Ctrl-C", gracePeriod, 0, 5 * time.Second, 5 * time.Second},
		{"a node that stays down", gracePeriod, never, never, gracePeriod},
		{"a host that boots after --mend", commandTimeout, never, time.Minute, time.Minute},
		{"Ctrl-C during that boot", commandTimeout, time.Second, time.Minute, time.Second + gracePeriod},
	} {
		synctest.Test(t, func(t *testing.T) {
			interrupt, cancel := context.WithTimeout(t.Context(), test.interrupt)
			defer cancel()
			began := time.Now()
			err := await(interrupt, drill.Begin(io.Discard, nil, drill.Options{}), test.limit, func() error {
				if time.Since(began) < test.back {
					return errors.New("down")
				}
				return nil
			})
			if time.Since(began) != test.ends || (err == nil) != (test.back == test.ends) {
				t.Errorf("%s: %v after %v, want an end after %v", test.name, err, time.Since(began), test.ends)
			}
		})
	}
}
