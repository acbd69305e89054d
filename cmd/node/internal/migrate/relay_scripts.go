package migrate

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"
	"sync"

	"holdfast/cluster/respconn"
	"holdfast/fsm"
)

// scripts caches the Lua scripts sent by clients whose user may run EVAL. A client's connection survives a switch, a
// rollback or a failover of the source, so the client keeps using EVALSHA, even inside a transaction, where a NOSCRIPT
// error would come too late. The Relay therefore turns the first EVALSHA at a different server into an EVAL.
type scripts struct {
	mu     sync.Mutex
	known  map[scriptID]*script
	bytes  int
	clock  uint64 // logical clock for LRU eviction, incremented at each use of a script
	loaded int    // number of scripts that learn has chosen to load into the cluster, successfully or not; at most maxScripts
}

// scriptID is the cache key of a script. It includes the user, because another user may lack the permission to run
// EVAL.
type scriptID struct{ user, hash string }

// backend identifies where commands run: the cluster (inCluster), or one server process of the source. Those processes
// are numbered from 1.
type backend int

const inCluster backend = -1

type script struct {
	source []byte
	at     backend // the backend that is known to have the script cached
	used   uint64
}

// Limits of the script cache. They are needed because an application that embeds its data in scripts sends an unbounded
// number of scripts. Redis 7.4 likewise caches 500 scripts.
const (
	maxScripts     = 500
	maxScriptBytes = 32 << 20
)

// withScripts calls run to execute a group of requests at the given backend. Beforehand it replaces EVALSHA with EVAL
// for cached scripts that the backend may lack, and afterwards it caches the scripts that the group contains.
func (u upstream) withScripts(ctx context.Context, at backend, group []fsm.Request, run runner) ([]fsm.Reply, error) {
	s := &u.relay.scripts
	group = s.inlineSources(u.UserName(), at, group)
	replies, err := run(ctx, group)
	for i, reply := range replies {
		ran := !reply.IsError() && group[i].Stage.Number == 0 && !(group[i].Multi && respconn.IsNull(reply))
		for _, call := range group[i].Calls {
			switch args := call.Args; {
			case isWord(args, 0, "EVAL"), isWord(args, 0, "EVAL_RO"):
				load := s.learn(u.UserName(), args[1], at, ran && isWord(args, 0, "EVAL"))
				if load {
					u.loadAtCluster(args[1])
				}
			case ran && isWord(args, 0, "SCRIPT") && isWord(args, 1, "LOAD"):
				if u.mayEval() {
					s.learn(u.UserName(), args[2], at, true)
				}
				if at != inCluster {
					u.loadAtCluster(args[2])
				}
			case ran && isWord(args, 0, "SCRIPT") && isWord(args, 1, "FLUSH"):
				s.flush()
			}
		}
	}
	return replies, err
}

func (u upstream) mayEval() bool {
	eval := respconn.Args("EVAL", "", "0")
	cmd, _ := fsm.Lookup(eval)
	user := u.Users().Get(u.UserName())
	return user != nil && user.Check(cmd, eval) == nil
}

func isWord(args [][]byte, i int, word string) bool {
	return i < len(args) && len(args[i]) == len(word) && strings.EqualFold(string(args[i]), word)
}

// loadAtCluster loads a script into the cluster in the background, so that the clients of other agents find it after
// the switch. If that fails, holdfast migrate switch warns about the script.
func (u upstream) loadAtCluster(source []byte) {
	load := []fsm.Request{{Calls: []fsm.Call{{Args: respconn.Args("SCRIPT", "LOAD", string(source))}}}}
	u.relay.running.Go(func() { u.Upstream.Write(u.relay.ctx, load, 0) })
}

// inlineSources replaces each EVALSHA with an EVAL if the script is cached and the backend may lack it. It does not
// modify group, but returns a copy if a call has to change.
func (s *scripts) inlineSources(user string, at backend, group []fsm.Request) []fsm.Request {
	for i, request := range group {
		for j, call := range request.Calls {
			name := "EVAL"
			if isWord(call.Args, 0, "EVALSHA_RO") {
				name = "EVAL_RO"
			} else if !isWord(call.Args, 0, "EVALSHA") {
				continue
			}
			if source := s.missing(scriptID{user, strings.ToLower(string(call.Args[1]))}, at); source != nil {
				group = slices.Clone(group)
				group[i].Calls = slices.Clone(group[i].Calls)
				group[i].Calls[j].Args = append([][]byte{[]byte(name), source}, call.Args[2:]...)
			}
		}
	}
	return group
}

// missing returns the text of a cached script, unless the backend is known to have that script. It returns nil in that
// case, or if the script is not cached.
func (s *scripts) missing(id scriptID, at backend) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.known[id]
	if known == nil {
		return nil
	}
	s.clock++
	known.used = s.clock
	if known.at == at {
		return nil
	}
	return known.source
}

// learn adds a script that was sent to a backend to the Relay's cache. cached says that the backend has put the script
// into its own cache. learn reports whether the script should also be loaded into the cluster.
func (s *scripts) learn(user string, source []byte, at backend, cached bool) (load bool) {
	sum := sha1.Sum(source)
	id := scriptID{user, hex.EncodeToString(sum[:])}
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.known[id]
	if known == nil {
		known = &script{source: slices.Clone(source)}
		s.add(id, known)
		load = at != inCluster && s.loaded < maxScripts
	}
	if load {
		s.loaded++
	}
	if cached {
		known.at = at
	}
	s.clock++
	known.used = s.clock
	return load
}

// add inserts a script, and evicts the least recently used scripts to stay within the limits. The caller must hold
// s.mu.
func (s *scripts) add(id scriptID, added *script) {
	for len(s.known) >= maxScripts || len(s.known) > 0 && s.bytes+len(added.source) > maxScriptBytes {
		var oldest scriptID
		for other, known := range s.known {
			if oldest.hash == "" || known.used < s.known[oldest].used {
				oldest = other
			}
		}
		s.bytes -= len(s.known[oldest].source)
		delete(s.known, oldest)
	}
	if s.known == nil {
		s.known = map[scriptID]*script{}
	}
	s.known[id] = added
	s.bytes += len(added.source)
}

func (s *scripts) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known, s.bytes = nil, 0
}
