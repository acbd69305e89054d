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
	"holdfast/cluster/internal/member"
	"holdfast/cluster/outbox"
	"holdfast/cluster/peertls"
	"holdfast/cluster/socket"
	"holdfast/cluster/status"
	"holdfast/cluster/storage"
	"holdfast/fsm"
)

// Config has the settings of a node. Every field has a default, except where its comment says that
// it is required or optional.
type Config struct {
	// ID is the node's name in its cluster, and never changes: 1 to 64 letters, digits,
	// '.', '_' or '-'. Default: the id stored in Dir, or a random one, which is then stored.
	ID string

	// Dir is the directory for everything that must survive a restart. Required.
	Dir string

	// Bus is the host:port where this node listens for the other nodes. An empty host means
	// every address. Required.
	Bus string

	// Advertise is the host:port that the other nodes dial to reach this one. A name is
	// resolved at every dial. Default: the entry of Join that leads to this node; else Bus; if
	// Bus has no host, the address of the interface that reaches the other nodes.
	Advertise string

	// Client is the host:port where this node listens for clients. An empty host means every
	// address. Optional.
	Client string

	// ClientTLS is like Client for a second port with TLS. Agents that use TLS are told this one, unless there is Announce.
	ClientTLS string

	// DataListeners and SentinelListeners become status.Member.Ports at every node. Optional: without DataListeners, clients are told
	// Client or ClientTLS.
	DataListeners, SentinelListeners status.Listeners

	// Announce is the host:port that clients dial to reach this node. All nodes tell it to their
	// clients. Default: Client; if Client has no host, the host is that of Advertise.
	Announce string

	// Join has bus addresses, host:port, of nodes of the cluster. This node's own may be among
	// them, and a name may resolve to several addresses. If Join is empty, the node forms a
	// cluster of one at its first start.
	Join []string

	// BootstrapExpect is how many new nodes must reach each other before they form a
	// cluster. Default 1 without Join, else 3; 1 to 9.
	BootstrapExpect int

	// FirstUsers become the users of a cluster that this node helps to form. Optional.
	FirstUsers *fsm.Users

	// Seed returns the first state of a cluster that this node founds: see fsm.LoadBackup. It is not called at a
	// node that has data or finds a cluster. Its error ends the node. Optional.
	Seed func(context.Context) (*fsm.Machine, error)

	// SeedSettings has the flags that decide what Seed returns, by name. No cluster forms while a flag differs among the
	// nodes that have it here. Their logs and Ready show the values, so none may be a secret. Optional.
	SeedSettings map[string]string

	// SeedSettingsOf returns the SeedSettings of the founder that has begun a state. No cluster forms while its nodes have
	// others, as after a restart in the middle of a restore. Optional.
	SeedSettingsOf func(*fsm.Machine) map[string]string

	// BootstrapForce lets new nodes form a cluster although an address of Join hangs or fails the
	// handshake. Default false: a member of an existing cluster may be behind that address.
	BootstrapForce bool

	// Replicas returns how many nodes an orchestrator is to run, whose ids are SET-0, SET-1 and so on.
	// The members then follow that count: see package membership. Optional.
	Replicas func(context.Context) (int, error)

	// MaxClusterVersion keeps the cluster version from rising above it, so that the nodes can be
	// rolled back to the release of that version. Default 0: no limit.
	MaxClusterVersion int

	// CommitTimeout is the longest wait for the outcome of a write, or for a current answer to
	// a read. Default 10 s; 100 ms to 10 min.
	CommitTimeout time.Duration

	// ElectionTimeout is how long a follower hears nothing from its leader before raft stands
	// for election. The actual wait is random, between one and two times as long. Default
	// 500 ms; 50 ms to 1 min.
	ElectionTimeout time.Duration

	// MaxClockSkew is how early or late a deadline may be because clocks are wrong. The
	// cluster's time is the leader's clock, limited to the median of the voters' clocks plus or
	// minus half of MaxClockSkew. A leader whose own clock is further off hands over. Default
	// 1 s; 20 ms to 1 h.
	MaxClockSkew time.Duration

	// SnapshotBytes is how many bytes of log entries are applied before the node takes a
	// snapshot by itself. After a large snapshot it waits for more: see package snapshot. Default
	// 64 MiB; at least 4 KiB.
	SnapshotBytes int64

	// TrailingLogs is how many entries a snapshot leaves in the log. A follower that was away
	// briefly needs no snapshot then. Default 4096; at least 0.
	TrailingLogs uint64

	// SnapshotRetain is how many snapshots are kept on disk. Default 2; at least 1.
	SnapshotRetain int

	// DigestInterval is how often the nodes compare their states. They do it less often if
	// hashing the state would take more than a hundredth of a core. Default 1 min; 100 ms to
	// 24 h, or 0 for never.
	DigestInterval time.Duration

	// MaxEntryBytes limits the size of the requests that are packed into one log entry. The
	// replies that they are expected to get count as well, with a sixteenth of their size. A
	// single group of requests may exceed the limit. Default 480 KiB; 4 KiB to 48 MiB.
	MaxEntryBytes int

	// MaxPendingBytes limits the size of all requests that wait for an answer on this node.
	// Write blocks when it is reached. Default 256 MiB; at least MaxEntryBytes.
	MaxPendingBytes int64

	// MaxHandshakes limits the bus connections that have not authenticated yet; one more closes the
	// oldest, so a node can always connect. Default 256, which 0 selects too.
	MaxHandshakes int

	// Memory is the memory that this node can use. The node with the least memory decides how much
	// the keys of the cluster may take. Default: not known. Memory.Keys is 0 or at least 1 MiB.
	Memory Memory

	// MemoryShare is called with this node's part of Memory.Bytes: at the start, and when it
	// changes because of other nodes on the same host. Default: does nothing.
	MemoryShare func(bytes int64)

	// UnsafeLocalReads answers reads without asking a quorum whether this node still leads. It
	// is for a test, which shows that reads are not linearizable without that RPC.
	UnsafeLocalReads bool

	// Logger receives the node's messages. Default slog.Default().
	Logger *slog.Logger

	// Listen opens the listener of this node's bus. Dial connects to the bus of another node;
	// its address is a name, or the RemoteAddr of an earlier connection. Default: TCP. Tests
	// replace them to run a whole cluster on an in-memory network.
	Listen func(address string) (net.Listener, error)
	Dial   func(address string, timeout time.Duration) (net.Conn, error)

	// Credentials returns what this node shows to the other nodes, and what it accepts from them. It
	// is called twice a second. New ones count for open connections as well. Default: connections
	// between nodes are not encrypted.
	Credentials func() *peertls.Credentials

	// FS is the file system where the node keeps its files. Default: the operating system's.
	FS storage.FS

	// SegmentBytes is the size of each file of the log. The node reserves a whole file at a time:
	// with large files, writes visibly stall meanwhile. Default 16 MiB; 64 KiB to 1 GiB.
	SegmentBytes int

	// Clock is the node's own clock in Unix milliseconds. Default: the system's.
	Clock func() int64

	// MemoryShort reports whether this process needs nearly all memory that it may take. Default: it never does.
	MemoryShort func() bool

	// ProcessorUse returns the part of its processors, from 0 to 1, that this process has used since the last call. It keeps a
	// leader that is merely busy from counting as slow. Calls do not overlap. Default: nil, which stands for 0.
	ProcessorUse func() float64

	// Wakeups returns how often this process's threads have got a processor since the last call, and how long they have used it and
	// waited for it in all. That decides how many messages overlap. If it is nil or counts none, a usual machine is assumed.
	Wakeups func() (count int, run, wait time.Duration)

	// Restoring is called before the node restores a snapshot. The function that it returns is
	// called afterwards. Default: both do nothing.
	Restoring func() (ended func())
}

// Memory is the memory that a node can use.
type Memory struct {
	Bytes int64  // of its container, or else of its machine; 0: not known
	Host  string // names this container or machine: nodes with the same Host share its memory
	Keys  int64  // what the keys may take of it; 0: half of what the program leaves
}

// DefaultConfig returns the defaults. Only Dir and Bus have to be added.
func DefaultConfig() Config {
	return Config{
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

// storage returns the part of the settings that package storage needs.
func (c *Config) storage() storage.Config {
	return storage.Config{
		Dir: c.Dir, FS: c.FS, SegmentBytes: c.SegmentBytes, SnapshotRetain: c.SnapshotRetain,
		Logger: c.Logger, RaftLogger: consensus.Logger(c.Logger),
	}
}

// scale returns the rules for a node's set, or the zero value without an orchestrator.
func (c *Config) scale(nodeID string) member.Scale {
	if c.Replicas == nil {
		return member.Scale{}
	}
	set, _, _ := member.SplitOrdinal(nodeID)
	return member.Scale{Set: set}
}
