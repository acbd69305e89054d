package compat

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// endpoint is one way to reach a server.
type endpoint struct {
	name, network, address string
	tls                    *tls.Config // nil without TLS
	process                *harness.Node
}

// startEndpoints starts a cluster and an agent, and returns each kind of connection to them.
func startEndpoints(t *testing.T) []endpoint {
	dir, err := os.MkdirTemp("", "holdfast") // t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	nodeFlags, agentFlags, err := harness.TLSFlags(dir)
	if err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "agent.sock")
	cluster := suite.Start(t, nodeFlags...)
	agent := suite.StartAgent(t, cluster, 1, append(agentFlags, "--unix-socket", socket)...)
	return []endpoint{
		{"agent over a Unix socket", "unix", socket, nil, agent},
		{"node over TLS", "tcp", cluster.Nodes[0].Addr, &tls.Config{InsecureSkipVerify: true}, cluster.Nodes[0]},
		{"agent over TCP", "tcp", agent.Addr, nil, agent},
		{"node over TCP", "tcp", cluster.Nodes[1].Addr, nil, cluster.Nodes[1]},
	}
}

// dial connects with a send buffer of so many bytes, or with the system's if that is 0.
//
// It leaves the receive buffer alone. Once small segments overfill one of a fixed size, Linux 6.18 drops all that the server sends,
// including its acknowledgements, so a client that is still writing can never finish.
func (e endpoint) dial(sendBuffer int) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			if sendBuffer > 0 {
				syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF, sendBuffer)
			}
		})
	}}
	if e.tls != nil {
		return tls.DialWithDialer(&dialer, e.network, e.address, e.tls)
	}
	return dialer.Dial(e.network, e.address)
}

// behaviour is how a client uses its connection, whatever its commands are.
type behaviour struct {
	SendBuffer int  // bytes; 0 for the system's
	WriteSize  int  // bytes
	ReadSize   int  // bytes
	PauseEvery int  // it pauses after so many reads; 0 for never
	Concurrent bool // it reads while it writes
	ReadShare  int  // otherwise, the percentage of the replies so far that it reads before it sends the next pipeline
	HalfCloses bool // after its last pipeline
}

func randomBehaviour(dice *rand.Rand) behaviour {
	return behaviour{
		SendBuffer: oneOf(dice, 0, 0, 16<<10, 128<<10),
		WriteSize:  oneOf(dice, 100, 6000, 1<<30),
		ReadSize:   oneOf(dice, 1000, 64<<10),
		PauseEvery: oneOf(dice, 0, 50),
		Concurrent: dice.IntN(5) == 0,
		ReadShare:  oneOf(dice, 0, 50, 100),
		HalfCloses: dice.IntN(4) == 0,
	}
}

func oneOf[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

// pipeline is input for a server, and a lower bound on the length of the replies.
type pipeline struct {
	input      []byte
	replyBytes int64
}

func (p *pipeline) add(replyBytes int, args ...string) {
	p.input = harness.AppendCommand(p.input, args...)
	p.replyBytes += int64(replyBytes)
}

// transcript identifies all that a server has sent on a connection.
type transcript struct {
	bytes int64
	sum   [sha256.Size]byte
}

func (t transcript) String() string {
	return fmt.Sprintf("%d bytes with the sum %x", t.bytes, t.sum[:4])
}

// converse sends pipelines, ends with QUIT or a half-close, and reads until the server closes the connection.
func (b behaviour) converse(e endpoint, pipelines ...pipeline) (transcript, error) {
	nc, err := e.dial(b.SendBuffer)
	if err != nil {
		return transcript{}, err
	}
	defer nc.Close()
	r := &replyReader{behaviour: b, nc: nc, buf: make([]byte, b.ReadSize), sum: sha256.New()}
	finished := make(chan error, 1)
	if b.Concurrent {
		go func() { finished <- r.readAll() }()
	}
	var expected int64
	for i, p := range pipelines {
		if err := b.write(nc, p.input); err != nil {
			return transcript{}, fmt.Errorf("write pipeline %d: %w", i, err)
		}
		expected += p.replyBytes
		if !b.Concurrent && i < len(pipelines)-1 {
			if err := r.readUpTo(expected * int64(b.ReadShare) / 100); err != nil {
				return transcript{}, fmt.Errorf("read after pipeline %d: %w", i, err)
			}
		}
	}
	if err := b.end(nc); err != nil {
		return transcript{}, err
	}
	if !b.Concurrent {
		finished <- r.readAll()
	}
	err = <-finished
	return transcript{r.bytes, [sha256.Size]byte(r.sum.Sum(nil))}, err
}

// end sends a last command. Its reply is OK either way, so that transcripts with and without a half-close are equal.
func (b behaviour) end(nc net.Conn) error {
	if !b.HalfCloses {
		return b.write(nc, harness.AppendCommand(nil, "QUIT"))
	}
	if err := b.write(nc, harness.AppendCommand(nil, "SELECT", "0")); err != nil {
		return err
	}
	return nc.(interface{ CloseWrite() error }).CloseWrite()
}

func (b behaviour) write(nc net.Conn, input []byte) error {
	for len(input) > 0 {
		nc.SetWriteDeadline(time.Now().Add(wait.Timeout))
		n, err := nc.Write(input[:min(len(input), b.WriteSize)])
		if err != nil {
			return fmt.Errorf("%d bytes are left: %w", len(input)-n, err)
		}
		input = input[n:]
	}
	return nil
}

// replyReader reads replies at the pace of a behaviour.
type replyReader struct {
	behaviour
	nc    net.Conn
	buf   []byte
	sum   hash.Hash
	bytes int64
	reads int
}

func (r *replyReader) readUpTo(bytes int64) error {
	for r.bytes < bytes {
		r.nc.SetReadDeadline(time.Now().Add(wait.Timeout))
		n, err := r.nc.Read(r.buf[:min(int64(len(r.buf)), bytes-r.bytes)])
		r.sum.Write(r.buf[:n])
		r.bytes += int64(n)
		if err != nil {
			return err
		}
		r.reads++
		if r.PauseEvery > 0 && r.reads%r.PauseEvery == 0 {
			time.Sleep(time.Millisecond) // wall time: the pace of a client
		}
	}
	return nil
}

func (r *replyReader) readAll() error {
	if err := r.readUpTo(math.MaxInt64); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
