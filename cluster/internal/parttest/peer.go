package parttest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/peertls"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Peer is a scripted node in a Rig. It has a real bus, but answers only the RPCs that the test has set up.
type Peer struct {
	Bus   *bus.Bus
	Says  bus.Hello // the hello that the peer sends; a test may change it before Rig.Start
	Crash func()    // simulates the peer's exit: its connections break, and new ones are refused

	asked [256]atomic.Int32 // number of RPCs received, indexed by kind
}

func (r *Rig) newVoter(number int) *Peer {
	id, host := fmt.Sprint("n", number), fmt.Sprint("10.0.0.", number)
	address := host + ":17000"
	r.Raft.Change(func(s *RaftState) {
		s.Servers = append(s.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)})
	})
	ctx, cancel := context.WithCancel(context.Background())
	log := slog.New(slog.DiscardHandler)
	env := &base.Env{
		NodeID: id, Boot: uint64(number), Started: time.Now(), Log: log, LimitedLog: log, Ctx: ctx, Fail: r.fail,
		Stopping: func() bool { return false }, ElectionTimeout: 500 * time.Millisecond, CommitTimeout: 10 * time.Second,
	}
	alive := func() bool { return true }
	listener, err := r.lan.Listen(host, address, alive)
	r.must(err)
	credentials, err := peertls.FromSecrets("a-secret-for-tests-with-enough-characters")
	r.must(err)
	p := &Peer{Says: bus.Hello{NodeID: id, ClusterID: ClusterID, Boot: env.Boot, Bus: address, MaxSupported: uint64(fsm.LatestVersion)}}
	p.Bus = bus.New(bus.Deps{
		Env: env, Socket: listener, Address: bus.NewAddress(bus.AddressDeps{Env: env, Advertise: address}),
		LoadCredentials: func() *peertls.Credentials { return credentials },
		Connect:         func(to string, timeout time.Duration) (net.Conn, error) { return r.lan.Dial(host, to, timeout, alive) },
	})
	p.Crash = sync.OnceFunc(func() {
		cancel()
		p.Bus.Close()
	})
	r.t.Cleanup(p.Crash)
	return p
}

// Handle sets the function with which the peer answers a kind of RPC. It must be called before Rig.Start. RPCs without
// a handler get an error.
func (p *Peer) Handle(kind byte, answer func(request *wire.Decoder) []byte) {
	p.Bus.Register(kind, bus.Waits, func(fields *wire.Decoder) bus.RespondFunc {
		p.asked[kind].Add(1)
		return func() ([]byte, error) { return answer(fields), nil }
	})
}

// Answer makes the peer answer every RPC of a kind with the same payload. It must be called before Rig.Start.
func (p *Peer) Answer(kind byte, answer []byte) {
	p.Handle(kind, func(*wire.Decoder) []byte { return answer })
}

// Asked returns how many RPCs of a kind the peer has received. It counts only kinds that were set up with Handle or
// Answer.
func (p *Peer) Asked(kind byte) int { return int(p.asked[kind].Load()) }

// Numbers encodes an RPC payload that consists only of unsigned integers.
func Numbers(numbers ...uint64) []byte {
	var e wire.Encoder
	for _, number := range numbers {
		e.Uint(number)
	}
	return e.Buf
}

// openFilter is a bus.PeerFilter that accepts every node.
type openFilter struct{ own *Peer }

func (g openFilter) Hello(string) bus.Hello                    { return g.own.Says }
func (openFilter) CheckHello(bus.Hello) error                  { return nil }
func (openFilter) Introduced(bus.Hello)                        {}
func (openFilter) HandleExclusion(bus.Hello)                   {}
func (g openFilter) Expect(_, _ string) func(bus.Hello) error  { return g.CheckHello }
func (g openFilter) ExpectMember(string) func(bus.Hello) error { return g.CheckHello }
func (openFilter) Rejected(string, bus.Hello, error)           {}
func (openFilter) DialFailed(string, error, *slog.Logger)      {}
