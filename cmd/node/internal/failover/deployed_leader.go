package failover

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"holdfast/internal/ctxtime"
	"holdfast/internal/drill"
)

const infoInterval = 250 * time.Millisecond

// leadership detects failovers from the INFO replies of several servers: a higher Raft term for Holdfast, or a new
// run_id at an address for Redis.
type leadership struct {
	mu     sync.Mutex
	term   int
	runIDs map[string]string // last seen run_id, keyed by address
}

// update records the INFO fields of the server at addr. It returns a description of the failover that they show, or ""
// if there was none.
func (l *leadership) update(addr string, info map[string]string) (news string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	term, _ := strconv.Atoi(info["raft_term"])
	if leader := info["raft_leader_id"]; leader != "" && term > l.term {
		l.term = term
		return leader + " became the leader"
	}
	if id := info["run_id"]; id != "" && id != l.runIDs[addr] {
		l.runIDs[addr] = id
		return "another process took over at " + addr
	}
	return ""
}

// watchLeader prints the current leader, and returns a channel that receives a description of each failover until ctx
// ends. The channel is nil if the store refuses INFO.
func (s *store) watchLeader(ctx context.Context) <-chan string {
	section := map[storeKind]string{holdfastKind: "raft", redisKind: "server"}[s.kind]
	if section == "" {
		return nil
	}
	known := &leadership{runIDs: map[string]string{}}
	for _, at := range s.servers {
		info := at.info(section)
		if known.update(at.addr, info) != "" && s.kind == holdfastKind {
			fmt.Println("drill: the leader is", drill.Printable(info["raft_leader_id"]))
		}
	}
	failovers := make(chan string)
	for _, at := range s.servers {
		go at.pollInfo(ctx, section, func(info map[string]string) {
			if news := known.update(at.addr, info); news != "" {
				select {
				case failovers <- news:
				case <-ctx.Done():
				}
			}
		})
	}
	return failovers
}

// pollInfo reads a section of INFO once per infoInterval and passes its fields to the callback use, until ctx ends. It
// reuses its connection, to spare the server a handshake and a login for each poll.
func (s server) pollInfo(ctx context.Context, section string, use func(map[string]string)) {
	for ; ctx.Err() == nil; ctxtime.Sleep(ctx, infoInterval) {
		conn, err := s.dialer.Dial(s.addr)
		if err != nil {
			continue
		}
		for err == nil && ctxtime.Sleep(ctx, infoInterval) {
			var reply any
			reply, err = conn.Do("INFO", section)
			use(infoFields(reply))
		}
		conn.Close()
	}
}
