package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/maxmemory"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/outbox"
	"holdfast/cluster/peertls"
	"holdfast/cluster/socket"
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Config holds the settings of a node. Every field has a default, except where its comment says that it is required or
// optional.
type Config struct {
	// ID is the node's name in its cluster, and never changes: 1 to 64 letters, digits,
	// '.', '_' or '-'. Default: the id stored in Dir, or a random one, which is then stored.
	ID string

	// Dir is the directory for everything that must survive a restart. Required.
	Dir string

	// Bus is the host:port where this node listens for the other nodes. An empty host means
	// every address. Required.
	Bus string

	// Advertise is the host:port that the other nodes dial to reach this one. A name is resolved at every dial.
	// Default: the entry of Join that leads to this node; otherwise Bus; or, if Bus has no host, the address of the
	// interface that reaches the other nodes.
	Advertise string

	// Client is the host:port where this node listens for clients. An empty host means every
	// address. Optional.
	Client string

	// ClientTLS is like Client, for a second client port that uses TLS. Agents that use TLS are given this address,
	// unless Announce is set.
	ClientTLS string

	// DataListeners and SentinelListeners are the addresses of this node's Redis and Sentinel ports, which every node
	// reports in status.Member.Ports. Optional: without DataListeners, clients are given Client or ClientTLS.
	DataListeners, SentinelListeners status.Listeners

	// Announce is the host:port that clients dial to reach this node, and that all nodes report to their clients.
	// Default: Client; if Client has no host, the host is that of Advertise.
	Announce string

	// Join lists bus addresses, host:port, of nodes of the cluster. This node's own may be among them, and a name may
	// resolve to several addresses. If Join is empty, the node bootstraps a cluster of one at its first start.
	Join []string

	// BootstrapExpect is how many new nodes must reach each other before they bootstrap a cluster. Default 1 without
	// Join, else 3; 1 to 9.
	BootstrapExpect int

	// FirstUsers become the initial ACL users of a cluster that this node helps to bootstrap. Optional.
	FirstUsers *fsm.Users

	// Seed returns the initial state of a cluster that this node bootstraps: see fsm.LoadBackup. It is not called if
	// the node has data or finds an existing cluster. An error from it shuts the node down. Optional.
	Seed func(context.Context) (*fsm.Machine, error)

	// SeedSettings holds, by name, the flags that determine what Seed returns. No cluster is bootstrapped while the
	// nodes that list a flag here disagree on its value. The values appear in logs and in the error of Ready, so none
	// may be a secret. Optional.
	SeedSettings map[string]string

	// SeedSettingsOf returns the SeedSettings with which the bootstrapping node created the given state. Bootstrap does
	// not finish while the nodes have different settings, as after a restart in the middle of a restore. Optional.
	SeedSettingsOf func(*fsm.Machine) map[string]string

	// Objection returns why new nodes must not bootstrap a cluster for now, as an end of the sentence "not forming a
	// cluster, since". A node without data calls it repeatedly until it has joined or bootstrapped one. Optional.
	Objection func(context.Context) error

	// BootstrapForce lets new nodes bootstrap a cluster even if an address of Join hangs or fails the handshake.
	// Default false, because a member of an existing cluster may be behind that address.
	BootstrapForce bool

	// Replicas returns how many nodes an orchestrator is meant to run, with the ids SET-0, SET-1 and so on, as in a
	// Kubernetes StatefulSet. The cluster's membership then follows that count: see package membership. Optional.
	Replicas func(context.Context) (int, error)

	// MaxClusterVersion keeps the cluster version from rising above this value, so that the nodes can be rolled back to
	// the release of that version. Default 0: no limit.
	MaxClusterVersion int

	// RollbackWindow is how long the cluster version stays after the last node has been upgraded, so that the nodes can
	// be rolled back. A new cluster does not wait, nor does one whose MaxClusterVersion is lifted. Default 24 h; 0 or more.
	RollbackWindow time.Duration

	// CommitTimeout is the longest wait for the outcome of a write, or for a linearizable read. Default 10 s; 100 ms to
	// 10 min.
	CommitTimeout time.Duration

	// ElectionTimeout is how long a follower hears nothing from its leader before raft stands for election. Raft's
	// actual wait is random, between one and two times as long, but the failure detectors of package leadership usually
	// act sooner. Default 500 ms; 50 ms to 1 min.
	ElectionTimeout time.Duration

	// MaxClockSkew is how early or late a key may expire because clocks are wrong. The cluster's time is the leader's
	// clock, clamped to the median of the voters' clocks plus or minus half of MaxClockSkew. A leader whose own clock
	// is further off transfers leadership. Default 1 s; 20 ms to 1 h.
	MaxClockSkew time.Duration

	// SnapshotBytes is how many bytes of log entries are applied before the node takes a snapshot automatically. After
	// a large snapshot it waits for more: see package snapshot. Default 64 MiB; at least 4 KiB.
	SnapshotBytes int64

	// TrailingLogs is how many entries a snapshot leaves in the log, so that a follower that was briefly away can catch
	// up without a snapshot. Fewer remain if the entries are large. Default 4096; 0 is allowed.
	TrailingLogs uint64

	// SnapshotRetain is how many snapshots are kept on disk. Default 2; at least 1.
	SnapshotRetain int

	// DigestInterval is how often the nodes compare hashes of their states to detect divergence. They do so less often
	// if hashing would take more than a hundredth of a core. Default 1 min; 100 ms to 24 h, or 0 for never.
	DigestInterval time.Duration

	// MaxEntryBytes limits the size of the requests that are packed into one log entry. Their expected replies count as
	// well, with a sixteenth of their size. The requests that one connection submits together may exceed the limit.
	// Default 480 KiB; 4 KiB to 48 MiB.
	MaxEntryBytes int

	// MaxPendingBytes limits the total size of the unanswered requests at this node. Write blocks when it is reached.
	// Default 256 MiB; at least MaxEntryBytes.
	MaxPendingBytes int64

	// MaxHandshakes limits the bus connections that have not authenticated yet. A further connection closes the oldest,
	// so a real node can always connect. Default 256, which 0 also selects.
	MaxHandshakes int

	// Memory is the memory that this node can use. The node with the least memory determines the cluster's maxmemory.
	// Default: unknown. Memory.Keys is 0 or at least 1 MiB.
	Memory Memory

	// MemoryShare is called with this node's share of Memory.Bytes: at the start, and whenever the share changes
	// through Node.SetMemory or other nodes on the same host. Default: does nothing.
	MemoryShare func(bytes int64)

	// UnsafeLocalReads makes the leader answer reads without confirming its leadership with a quorum. It exists for a
	// test, which shows that reads are not linearizable without that confirmation.
	UnsafeLocalReads bool

	// Logger receives the node's log messages. Default slog.Default().
	Logger *slog.Logger

	// Listen opens the listener of this node's bus. Dial connects to the bus of another node;
	// its address is a name, or the RemoteAddr of an earlier connection. Default: TCP. Tests
	// replace them to run a whole cluster on an in-memory network.
	Listen func(address string) (net.Listener, error)
	Dial   func(address string, timeout time.Duration) (net.Conn, error)

	// Credentials returns the TLS credentials that this node presents to the other nodes, and those that it accepts
	// from them. It is called twice a second, and changed credentials also apply to open connections. Default:
	// connections between nodes are not encrypted.
	Credentials func() *peertls.Credentials

	// CheckPlainPeer authenticates the other end of each accepted or dialled bus connection if there are no Credentials.
	// It may wait until deadline. Default: every peer is trusted.
	CheckPlainPeer func(conn net.Conn, deadline time.Time) error

	// FS is the file system where the node keeps its files. Default: the operating system's.
	FS storage.FS

	// SegmentBytes is the size of each file of the log. The node preallocates a whole file at a time, which stalls
	// writes noticeably if files are large. Default 16 MiB; 64 KiB to 1 GiB.
	SegmentBytes int

	// Clock returns the node's own time in Unix milliseconds. Default: the system clock.
	Clock func() int64

	// MemoryUsed is called about once a second with the bytes that the keys use, as they count for maxmemory. It may
	// be nil.
	MemoryUsed func(bytes int64)

	// Fragmentation returns the bytes of the heap that only objects of certain sizes can use, and how many of those the process
	// can afford. Beyond that, the node defragments its keys. Default: nil, for never.
	Fragmentation func() (unused, tolerated int64)

	// MemoryShort reports whether this process is close to its memory limit. Default: always false.
	MemoryShort func() bool

	// ProcessorUse returns the fraction of its processors, from 0 to 1, that this process has used since the last call.
	// It keeps a leader that is merely busy from counting as degraded. Calls are never concurrent. Default: nil, which
	// stands for 0.
	ProcessorUse func() float64

	// ProbeIdleDisk makes the node time a small write to a scratch file every 5 s while its log is idle, so that it notices a
	// slow disk before its clients do. Default: false.
	ProbeIdleDisk bool

	// Wakeups returns how often this process's threads have been scheduled since the last call, and the total time that
	// they ran and waited for a processor. These figures help to decide how many messages are in flight: see package
	// overlap. If Wakeups is nil or returns a count of 0, typical values are assumed.
	Wakeups func() (count int, run, wait time.Duration)

	// Restoring is called when the node has dropped its keys and is about to load others, from a snapshot or from the
	// leader. The function that it returns is called before the node applies further entries. Default: both do nothing.
	Restoring func() (ended func())
}

// Memory describes the memory that a node can use.
type Memory struct {
	Bytes int64  // memory of the node's container, or else of its machine; 0 if unknown
	Host  string // identifies the container or machine; nodes with the same Host share its memory
	Keys  int64  // bytes that the keys may use (maxmemory); if 0, half of this node's share of Bytes after 64 MiB for the process
}

// MemoryFor returns how many bytes of memory a node needs for keys of the given size.
func MemoryFor(keys int64) int64 { return maxmemory.NodeBytes(keys) }

// DefaultConfig returns a Config with all defaults. The caller must still set Dir and Bus.
func DefaultConfig() Config {
	return Config{
		RollbackWindow:  24 * time.Hour,
		CommitTimeout:   10 * time.Second,
		ElectionTimeout: 500 * time.Millisecond,
		MaxClockSkew:    time.Second,
		SnapshotBytes:   64 << 20,
		TrailingLogs:    4096,
		SnapshotRetain:  2,
		DigestInterval:  time.Minute,
		MaxEntryBytes:   480 << 10,
		MaxPendingBytes: 256 << 20,
		MaxHandshakes:   bus.MaxUnauthenticated,
		MemoryShare:     func(int64) {},
		MemoryShort:     func() bool { return false },
		Logger:          slog.Default(),
		Listen:          socket.Listen,
		Dial:            socket.Dial,
		FS:              storage.SystemFS{},
		SegmentBytes:    16 << 20,
		Clock:           func() int64 { return time.Now().UnixMilli() },
		Restoring:       func() func() { return func() {} },
	}
}

// Validate returns an error with the name and the value of the first field that is out of range. It
// also sets the default of BootstrapExpect.
func (c *Config) Validate() error {
	if c.ID != "" && !storage.ValidNodeID(c.ID) {
		return fmt.Errorf("id %q: want 1 to 64 letters, digits, '.', '_' or '-'", c.ID)
	}
	if c.Dir == "" {
		return fmt.Errorf("dir: a directory for the node's data is required")
	}
	if err := c.validateAddresses(); err != nil {
		return err
	}
	if c.BootstrapExpect == 0 {
		c.BootstrapExpect = 3
		if len(c.Join) == 0 {
			c.BootstrapExpect = 1
		}
	}
	announced, _, _ := net.SplitHostPort(c.Announce)
	switch {
	case c.Announce != "" && bus.Unspecified(announced):
		return fmt.Errorf("announce %q: want an address that clients can dial", c.Announce)
	case c.BootstrapExpect < 1 || c.BootstrapExpect > 9:
		return fmt.Errorf("bootstrap-expect %d: want 1 to 9", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		return fmt.Errorf("bootstrap-expect %d needs join: the addresses of the other nodes", c.BootstrapExpect)
	case c.Replicas != nil && c.BootstrapExpect != member.MinReplicas:
		return fmt.Errorf("stateful-set needs join, and bootstrap-expect %d: its first pods form the cluster", member.MinReplicas)
	case c.MaxClusterVersion < 0:
		return fmt.Errorf("max-cluster-version %d: want a version, or 0 for no limit", c.MaxClusterVersion)
	case c.RollbackWindow < 0:
		return fmt.Errorf("rollback window %v: want 0 or more", c.RollbackWindow)
	case c.CommitTimeout < 100*time.Millisecond || c.CommitTimeout > 10*time.Minute:
		return fmt.Errorf("commit-timeout %v: want 100ms to 10m", c.CommitTimeout)
	case c.ElectionTimeout < 50*time.Millisecond || c.ElectionTimeout > time.Minute:
		return fmt.Errorf("election-timeout %v: want 50ms to 1m", c.ElectionTimeout)
	case c.MaxClockSkew < 20*time.Millisecond || c.MaxClockSkew > time.Hour:
		return fmt.Errorf("max-clock-skew %v: want 20ms to 1h", c.MaxClockSkew)
	case c.SnapshotBytes < 4<<10:
		return fmt.Errorf("snapshot-bytes %d: want at least 4096", c.SnapshotBytes)
	case c.SnapshotRetain < 1:
		return fmt.Errorf("snapshot-retain %d: want at least 1", c.SnapshotRetain)
	case c.DigestInterval != 0 && (c.DigestInterval < 100*time.Millisecond || c.DigestInterval > 24*time.Hour):
		return fmt.Errorf("digest-interval %v: want 100ms to 24h, or 0", c.DigestInterval)
	case c.MaxEntryBytes < 4<<10 || c.MaxEntryBytes > outbox.MaxRequestBytes:
		return fmt.Errorf("max-entry-bytes %d: want 4096 to %d", c.MaxEntryBytes, outbox.MaxRequestBytes)
	case c.Memory.Keys != 0 && c.Memory.Keys < 1<<20:
		return fmt.Errorf("maxmemory %d: want at least %d, or 0", c.Memory.Keys, 1<<20)
	case c.SegmentBytes < 64<<10 || c.SegmentBytes > 1<<30:
		return fmt.Errorf("segment-bytes %d: want 65536 to %d", c.SegmentBytes, 1<<30)
	case c.MaxPendingBytes < int64(c.MaxEntryBytes):
		return fmt.Errorf("max-pending-bytes %d is below max-entry-bytes %d", c.MaxPendingBytes, c.MaxEntryBytes)
	case c.MaxHandshakes < 0:
		return fmt.Errorf("max-handshakes %d: want at least 1, or 0 for the default", c.MaxHandshakes)
	case c.Memory.Bytes < 0:
		return fmt.Errorf("memory %d: want a number of bytes, or 0 if it is not known", c.Memory.Bytes)
	}
	return nil
}

func (c *Config) validateAddresses() error {
	err := validateAddress("bus", c.Bus)
	for _, address := range c.Join {
		err = cmp.Or(err, validateAddress("join", address))
	}
	if c.Advertise != "" {
		err = cmp.Or(err, validateAddress("advertise", c.Advertise))
	}
	if c.Announce != "" {
		err = cmp.Or(err, validateAddress("announce", c.Announce))
	}
	return err
}

func validateAddress(name, address string) error {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return fmt.Errorf("%s %q: want host:port", name, address)
	}
	return nil
}

// storage returns the subset of the settings that package storage needs.
func (c *Config) storage() storage.Config {
	return storage.Config{
		Dir: c.Dir, FS: c.FS, SegmentBytes: c.SegmentBytes, SnapshotRetain: c.SnapshotRetain,
		Logger: c.Logger, RaftLogger: consensus.Logger(c.Logger),
	}
}

// scale returns the scaling rules for the set of replicas that nodeID belongs to, or the zero value if no orchestrator
// is configured (see Replicas).
func (c *Config) scale(nodeID string) member.Scale {
	if c.Replicas == nil {
		return member.Scale{}
	}
	set, _, _ := member.SplitOrdinal(nodeID)
	return member.Scale{Set: set}
}
