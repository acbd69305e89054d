package resp

import (
	"fmt"
	"math"
	"net"
	"strconv"
	"time"

	"holdfast/fsm"
	"holdfast/internal/localusers"
)

// Config configures a Server, mainly the limits for its clients. Some fields name a Redis parameter in parentheses.
// CONFIG GET shows such a field, and a value from CONFIG SET takes precedence over it.
type Config struct {
	// RequirePass is the password that the node gives to the cluster's user "default" (requirepass): see givenValues. At
	// most 512 bytes. Default "": the node changes nothing, and a new cluster needs no password.
	RequirePass string

	// EmptiesPassword says that an empty RequirePass is meant, and so removes the password that the node had at its previous
	// start. Default false: a node that has lost its setting must not open the cluster.
	EmptiesPassword bool

	// Given has the names of the flags that the operator has set for a node, such as "max-clients". Default none.
	Given []string

	// ProtectedMode refuses clients from other machines while the user "default" needs no password
	// (protected-mode). Default true.
	ProtectedMode bool

	// CertificateUsers logs a client with a verified certificate in as the user that the certificate's common name
	// names (tls-auth-clients-user). The client needs no password. Default false.
	CertificateUsers bool

	// ACLFile is the file of ACL LOAD and ACL SAVE (aclfile). Optional: the cluster keeps its
	// users without a file.
	ACLFile string

	// MaxClients is the maximum number of simultaneous clients (maxclients). Further clients get an error and are
	// disconnected. Connections that have not authenticated do not count. Default 10000; 1 to 1000000.
	MaxClients int

	// MaxConnections is how many file descriptors the clients may take, authenticated or not. It
	// caps MaxClients and CONFIG SET maxclients: see ClientCeiling. Default 0: no limit.
	MaxConnections int

	// AuthTimeout is how long a connection may take to authenticate, if it has to, before it is closed. Default 10 s;
	// 100 ms to 1 h.
	AuthTimeout time.Duration

	// CommitTimeout is how long a command at an agent may wait for the nodes, counted from its arrival. It has no
	// effect at a node. Default, also for 0: 10 s.
	CommitTimeout time.Duration

	// IdleTimeout is the time after which a silent connection is closed (timeout). Whole
	// seconds, 0 to 24 h. Default 0: never.
	IdleTimeout time.Duration

	// KeepAlive is the time of silence after which TCP checks whether the client still exists
	// (tcp-keepalive). Whole seconds, 0 (never) to 24 h. Default 300 s.
	KeepAlive time.Duration

	// MemoryLimits are the limits with which the server starts: see Server.SetMemoryLimits.
	MemoryLimits

	// MaxArguments is the largest number of arguments of a command. 16 to 16777216. Default
	// 1048576, the fixed limit of older versions of Redis.
	MaxArguments int

	// MaxInlineBytes is the longest inline command, and the longest header of an array or a
	// bulk string. Default 64 KiB; 1 KiB to 1 MiB.
	MaxInlineBytes int

	// StallTimeout is how long a connection may wait for memory of InflightBytes before it is closed. A connection that
	// holds such memory is also closed if less than 1 MiB of its command arrives in this time. Default 30 s; 100 ms to
	// 1 h.
	StallTimeout time.Duration

	// OutputTimeout is the time after which a connection is closed whose client has unread replies,
	// and neither reads nor sends. Default 60 s; 100 ms to 1 h.
	OutputTimeout time.Duration

	// PubSubSoftTime is how long a subscriber may exceed PubSubSoftBytes. Default 60 s; 1 s to 1 h.
	PubSubSoftTime time.Duration

	// GroupCommands and GroupBytes limit the part of a pipeline that a connection sends to
	// the Store at once. Defaults 1024 and 1 MiB; 1 to 65536, and 1 KiB to 16 MiB. A single
	// command may be longer than GroupBytes.
	GroupCommands int
	GroupBytes    int

	// Port, Bind and Dir are the node's TCP port, addresses and data directory, for CONFIG GET and INFO to show. The
	// Server neither listens on them nor opens the directory.
	Port int
	Bind string
	Dir  string

	// HTTP is the address at which the node listens for HTTP, and ConsoleURL the URL at which users reach that
	// listener, if an operator has given one. INFO shows them, so that a tool needs only the client address. Default
	// "".
	HTTP       string
	ConsoleURL string

	// Announce is the address that clients dial, if an operator has given one. Only if it is set does a stopping node
	// send another node's address to clients of CLIENT MAINT_NOTIFICATIONS. An agent names this address to Sentinel and
	// Cluster clients. Default "".
	Announce string

	// EmulateCluster makes the server describe itself as a Redis Cluster of one shard (cluster-enabled). Default false.
	EmulateCluster bool

	// Migrating says that an agent takes part in a migration from Redis. The agent then supplies, from its own memory,
	// the scripts that Redis or the cluster lacks, so a connection that has used scripts must not outlive the process:
	// see Server.Detach. Default false.
	Migrating bool

	// SocketAccess describes who may connect to an agent's Unix socket, or is "" if everybody may. Server.Attach refuses
	// the socket's connections that were admitted under another description. Default "".
	SocketAccess string

	// LocalUsers decides which accounts of this host protected mode admits without a password. Default nil: all of them.
	LocalUsers *localusers.Gate

	// SocketAdmits exempts the clients of the Unix socket from LocalUsers, because the operator has chosen the socket's
	// permissions. Default false.
	SocketAdmits bool

	// SentinelNames are comma-separated master names for Sentinel clients. At its start, a node adds them to the names
	// that the cluster has stored (sentinel-names). Default "".
	SentinelNames string

	// Databases is the number of databases that the node needs (databases). At its start, the node raises the cluster's
	// setting to this number if the setting is lower. 0 to 256. Default 0.
	Databases int

	// TLS describes how the listeners use TLS, for CONFIG GET and INFO to show. The Server does not set up TLS itself.
	TLS TLSConfig

	// Build is the version of the node. INFO shows it as holdfast_version. Default "dev".
	Build string
}

// TLSConfig has the Redis parameters tls-port, tls-cert-file, tls-key-file, tls-ca-cert-file and
// tls-auth-clients.
type TLSConfig struct {
	Port                      int // the TLS port; 0 without TLS
	CertFile, KeyFile, CAFile string
	AuthClients               string // whether clients need a certificate: "yes", "optional" or "no"
}

// DefaultConfig returns a complete and valid Config.
func DefaultConfig() Config {
	return Config{
		ProtectedMode:    true,
		MaxClients:       10000,
		AuthTimeout:      10 * time.Second,
		CommitTimeout:    10 * time.Second,
		KeepAlive:        300 * time.Second,
		MaxBulkBytes:     32 << 20,
		MaxArguments:     1 << 20,
		MaxInlineBytes:   64 << 10,
		QueryBufferBytes: 48 << 20,
		InflightBytes:    512 << 20,
		StallTimeout:     30 * time.Second,
		OutputTimeout:    60 * time.Second,
		BacklogBytes:     112 << 20,
		PubSubHardBytes:  32 << 20,
		PubSubSoftBytes:  8 << 20,
		PubSubSoftTime:   time.Minute,
		GroupCommands:    1024,
		GroupBytes:       1 << 20,
		TLS:              TLSConfig{AuthClients: "no"},
		Build:            "dev",
	}
}

// Validate returns an error with the name and the value of the first field that is not valid.
func (c *Config) Validate() error {
	const day = 24 * time.Hour
	switch {
	case len(c.RequirePass) > 512:
		return fmt.Errorf("requirepass of %d bytes: want at most 512", len(c.RequirePass))
	case c.MaxClients < 1 || c.MaxClients > 1000000:
		return fmt.Errorf("max-clients %d: want 1 to 1000000", c.MaxClients)
	case c.MaxConnections < 0:
		return fmt.Errorf("max-connections %d: want 0 or more", c.MaxConnections)
	case c.CommitTimeout < 0:
		return fmt.Errorf("commit-timeout %v: want 0 or more", c.CommitTimeout)
	case c.AuthTimeout < 100*time.Millisecond || c.AuthTimeout > time.Hour:
		return fmt.Errorf("auth-timeout %v: want 100ms to 1h", c.AuthTimeout)
	case c.IdleTimeout < 0 || c.IdleTimeout > day || c.IdleTimeout%time.Second != 0:
		return fmt.Errorf("idle-timeout %v: want whole seconds, 0 to 24h", c.IdleTimeout)
	case c.KeepAlive < 0 || c.KeepAlive > day || c.KeepAlive%time.Second != 0:
		return fmt.Errorf("keep-alive %v: want whole seconds, 0 to 24h", c.KeepAlive)
	case c.MaxBulkBytes < 1<<10 || c.MaxBulkBytes > 512<<20:
		return fmt.Errorf("max-bulk-bytes %d: want 1024 to %d", c.MaxBulkBytes, 512<<20)
	case c.MaxArguments < 16 || c.MaxArguments > 16<<20:
		return fmt.Errorf("max-arguments %d: want 16 to %d", c.MaxArguments, 16<<20)
	case c.MaxInlineBytes < 1<<10 || c.MaxInlineBytes > 1<<20:
		return fmt.Errorf("max-inline-bytes %d: want 1024 to %d", c.MaxInlineBytes, 1<<20)
	case c.QueryBufferBytes < c.MaxBulkBytes:
		return fmt.Errorf("query-buffer-bytes %d is less than max-bulk-bytes %d", c.QueryBufferBytes, c.MaxBulkBytes)
	case c.InflightBytes < c.QueryBufferBytes:
		return fmt.Errorf("inflight-bytes %d is less than query-buffer-bytes %d", c.InflightBytes, c.QueryBufferBytes)
	case c.StallTimeout < 100*time.Millisecond || c.StallTimeout > time.Hour:
		return fmt.Errorf("stall-timeout %v: want 100ms to 1h", c.StallTimeout)
	case c.OutputTimeout < 100*time.Millisecond || c.OutputTimeout > time.Hour:
		return fmt.Errorf("output-timeout %v: want 100ms to 1h", c.OutputTimeout)
	case c.BacklogBytes < 0:
		return fmt.Errorf("backlog-bytes %d: want 0 or more", c.BacklogBytes)
	case c.PubSubHardBytes < 64<<10 || c.PubSubHardBytes > 4<<30:
		return fmt.Errorf("pubsub-hard-bytes %d: want %d to %d", c.PubSubHardBytes, 64<<10, int64(4<<30))
	case c.PubSubSoftBytes < 64<<10 || c.PubSubSoftBytes > c.PubSubHardBytes:
		return fmt.Errorf("pubsub-soft-bytes %d: want %d to pubsub-hard-bytes %d", c.PubSubSoftBytes, 64<<10, c.PubSubHardBytes)
	case c.PubSubSoftTime < time.Second || c.PubSubSoftTime > time.Hour:
		return fmt.Errorf("pubsub-soft-time %v: want 1s to 1h", c.PubSubSoftTime)
	case c.GroupCommands < 1 || c.GroupCommands > 65536:
		return fmt.Errorf("group-commands %d: want 1 to 65536", c.GroupCommands)
	case c.GroupBytes < 1<<10 || c.GroupBytes > 16<<20:
		return fmt.Errorf("group-bytes %d: want 1024 to %d", c.GroupBytes, 16<<20)
	case c.Databases < 0 || c.Databases > fsm.MaxDatabases:
		return fmt.Errorf("databases %d: want %d to %d", c.Databases, fsm.Databases, fsm.MaxDatabases)
	case len(c.SentinelNames) > maxParameterBytes:
		return fmt.Errorf("sentinel-names of %d bytes: want at most %d", len(c.SentinelNames), maxParameterBytes)
	}
	if _, err := ParseSentinelNames(c.SentinelNames); err != nil {
		return fmt.Errorf("sentinel-names: %w", err)
	}
	return nil
}

// listener returns the host:port that the server is bound to.
func (c *Config) listener() string { return net.JoinHostPort(c.Bind, strconv.Itoa(c.Port)) }

// ClientCeiling returns the highest maxclients that MaxConnections allows. The remaining connections are reserved for
// clients that have yet to authenticate.
func (c *Config) ClientCeiling() int {
	if c.MaxConnections == 0 {
		return math.MaxInt
	}
	return c.MaxConnections - min(c.MaxConnections/8, maxUnauthenticated)
}
