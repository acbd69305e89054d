package cluster

import (
	"bytes"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/rpc"
)

// A node that has the secret, but is broken or hostile, sends requests that this one could not recover
// from. They are refused, and nothing of them is stored.
func TestImpossibleRequests(t *testing.T) { synctest.Test(t, testImpossibleRequests) }

func testImpossibleRequests(t *testing.T) {
	c := newCluster(t, 3, undisturbed)
	lead := c.leader()
	leader, follower := c.nodes[lead], c.nodes[(lead+1)%3]
	c.write(lead, "SET k v")
	c.same()
	meta, _ := c.snapshot(lead)
	id, address := target(follower)
	term, last := leader.group.Raft().CurrentTerm(), leader.group.Raft().LastIndex()
	var previous raft.Log
	if err := leader.dir.Storage.Log.GetLog(last, &previous); err != nil {
		t.Fatal(err)
	}

	appends := func(change func(*raft.AppendEntriesRequest)) func() error {
		return func() error {
			request := &raft.AppendEntriesRequest{RPCHeader: header(leader), Term: term, PrevLogEntry: last, PrevLogTerm: previous.Term,
				Entries: []*raft.Log{{Index: last + 1, Term: term, Type: raft.LogNoop}, {Index: last + 2, Term: term, Type: raft.LogNoop}}}
			change(request)
			return leader.transport.NetworkTransport.AppendEntries(id, address, request, new(raft.AppendEntriesResponse))
		}
	}
	entry := func(kind raft.LogType, data string) func() error {
		return appends(func(r *raft.AppendEntriesRequest) { r.Entries[1].Type, r.Entries[1].Data = kind, []byte(data) })
	}
	members := func(servers ...raft.Server) string {
		return string(raft.EncodeConfiguration(raft.Configuration{Servers: servers}))
	}
	installs := func(change func(*raft.InstallSnapshotRequest)) func() error {
		return func() error {
			request := installation(leader, meta)
			request.LastLogIndex = last + 1000
			request.Size = 4
			change(request)
			return leader.transport.NetworkTransport.InstallSnapshot(id, address, request, new(raft.InstallSnapshotResponse), strings.NewReader("none"))
		}
	}
	voter := raft.Server{ID: "n1", Address: "a:1"}
	for name, send := range map[string]func() error{
		"vote: last term": func() error {
			return leader.transport.NetworkTransport.RequestVote(id, address, &raft.RequestVoteRequest{RPCHeader: header(leader), Term: math.MaxUint64 - 1}, new(raft.RequestVoteResponse))
		},
		"pre-vote: last term": func() error {
			return leader.transport.NetworkTransport.RequestPreVote(id, address, &raft.RequestPreVoteRequest{RPCHeader: header(leader), Term: math.MaxUint64}, new(raft.RequestPreVoteResponse))
		},
		"heartbeat: last term": appends(func(r *raft.AppendEntriesRequest) {
			*r = raft.AppendEntriesRequest{RPCHeader: r.RPCHeader, Term: math.MaxUint64}
		}),
		"append: last term":                  appends(func(r *raft.AppendEntriesRequest) { r.Term = maxNumber + 1 }),
		"append: last commit index":          appends(func(r *raft.AppendEntriesRequest) { r.LeaderCommitIndex = math.MaxUint64 }),
		"entry: later term than the leader":  appends(func(r *raft.AppendEntriesRequest) { r.Entries[1].Term++ }),
		"entry: term falls in the request":   appends(func(r *raft.AppendEntriesRequest) { r.Term, r.Entries[0].Term = term+1, term+1 }),
		"entry: term below PrevLogTerm":      appends(func(r *raft.AppendEntriesRequest) { r.Entries[0].Term = r.PrevLogTerm - 1 }),
		"entry: gap before it":               appends(func(r *raft.AppendEntriesRequest) { r.Entries[1].Index++ }),
		"entry: last index":                  appends(func(r *raft.AppendEntriesRequest) { r.Entries[0].Index = math.MaxUint64 }),
		"entry: missing":                     appends(func(r *raft.AppendEntriesRequest) { r.Entries[1] = nil }),
		"entry: one byte":                    entry(raft.LogCommand, "\x01"),
		"entry: empty":                       entry(raft.LogCommand, ""),
		"entry: unknown type":                entry(77, ""),
		"entry: members of an old format":    entry(raft.LogAddPeerDeprecated, "\x91\xa1a"),
		"members: malformed":                 entry(raft.LogConfiguration, "\xc1"),
		"members: none":                      entry(raft.LogConfiguration, members()),
		"members: no voter":                  entry(raft.LogConfiguration, members(raft.Server{ID: "n1", Address: "a:1", Suffrage: raft.Nonvoter})),
		"members: the same twice":            entry(raft.LogConfiguration, members(voter, voter)),
		"members: no address":                entry(raft.LogConfiguration, members(raft.Server{ID: "n1"})),
		"snapshot: last index":               installs(func(r *raft.InstallSnapshotRequest) { r.LastLogIndex = math.MaxUint64 }),
		"snapshot: last term":                installs(func(r *raft.InstallSnapshotRequest) { r.LastLogTerm = math.MaxUint64 }),
		"snapshot: later term than leader's": installs(func(r *raft.InstallSnapshotRequest) { r.LastLogTerm = r.Term + 1 }),
		"snapshot: members from later":       installs(func(r *raft.InstallSnapshotRequest) { r.ConfigurationIndex = r.LastLogIndex + 1 }),
		"snapshot: malformed members":        installs(func(r *raft.InstallSnapshotRequest) { r.Configuration = []byte("\xc1") }),
		"snapshot: no members":               installs(func(r *raft.InstallSnapshotRequest) { r.Configuration = []byte(members()) }),
		"snapshot: old format":               installs(func(r *raft.InstallSnapshotRequest) { r.SnapshotVersion, r.Peers = 0, []byte("\x91\xa1a") }),
	} {
		if err := send(); err == nil || !strings.Contains(err.Error(), "impossible") && !strings.Contains(err.Error(), "entry") {
			t.Errorf("%s: %v", name, err)
		}
		if at, err := follower.dir.Storage.Log.LastIndex(); err != nil || at != last || follower.group.Raft().CurrentTerm() != term {
			t.Fatalf("%s: the log ends at %d, want %d, in term %d, want %d, %v", name, at, last, follower.group.Raft().CurrentTerm(), term, err)
		}
	}
	if list, err := follower.dir.Storage.Snapshots.List(); err != nil || len(list) > 0 && list[0].Index > last {
		t.Errorf("snapshots: %v, %v", list, err)
	}
	c.write(lead, "SET k w")
	c.same()
}

// A request of raft that announces gigabytes takes memory only as they arrive.
func TestAnnouncedRequest(t *testing.T) { synctest.Test(t, testAnnouncedRequest) }

func testAnnouncedRequest(t *testing.T) {
	c := newCluster(t, 2, nil)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, announced := range []string{
		"\x00\x81\xa6Leader\xc6\xff\xff\xff\xff",                  // bytes
		"\x00\x81\xa7Entries\xdd\xff\xff\xff\xff",                 // entries
		"\x00\x81\xa7Entries\x91\x81\xa4Data\xc6\x7f\xff\xff\xff", // bytes of an entry
		"\x00\xdf\xff\xff\xff\xff",                                // fields
		"\x00\x81\xdb\xff\xff\xff\xff",                            // name of a field
	} {
		conn, err := c.nodes[0].bus.DialProcess(rpc.RaftConn, c.nodes[0].peers.Verified("n2"), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.Write(append([]byte(announced), bytes.Repeat([]byte{0xc0}, 1000)...))
	}
	time.Sleep(200 * time.Millisecond)
	runtime.ReadMemStats(&after)
	if grown := int64(after.TotalAlloc - before.TotalAlloc); grown > 64<<20 {
		t.Errorf("five requests of a kilobyte took %d MB", grown>>20)
	}
	c.write(0, "SET k v")
}

// A snapshot that cannot be restored does not keep a node from going on, nor from starting again.
func TestMalformedSnapshot(t *testing.T) { synctest.Test(t, testMalformedSnapshot) }

func testMalformedSnapshot(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader()
	leader, follower := c.nodes[lead], (lead+1)%3
	c.write(lead, "SET k v")
	c.same()
	meta, _ := c.snapshot(lead)
	id, address := target(c.nodes[follower])
	for range 3 {
		request := installation(leader, meta)
		request.LastLogIndex, request.Size = leader.group.Raft().LastIndex()+1000, 4
		var response raft.InstallSnapshotResponse
		err := leader.transport.InstallSnapshot(id, address, request, &response, strings.NewReader("none"))
		if err == nil && response.Success {
			t.Fatal("accepted")
		}
	}
	c.write(lead, "SET k w")
	c.same()
	c.stop(follower)
	c.start(follower)
	c.ready()
	c.write(lead, "SET k x")
	c.same()
}
