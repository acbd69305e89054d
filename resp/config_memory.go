package resp

// MemoryLimits are the limits of Config that depend on how much memory the process has.
type MemoryLimits struct {
	// MaxBulkBytes is the longest argument of a command (proto-max-bulk-len). 1 KiB to
	// 512 MiB. Default 32 MiB. Redis has 512 MB, but here a command must fit into one entry
	// of the replicated log, and an entry holds at most 64 MiB.
	MaxBulkBytes int64

	// QueryBufferBytes is the longest command, with all its arguments (client-query-buffer-limit). At least
	// MaxBulkBytes. Default 48 MiB. Redis has 1 GB, but here a command must fit into one entry of the replicated log.
	QueryBufferBytes int64

	// InflightBytes is the memory that all connections together may use for commands longer
	// than 64 KiB. If a connection needs more, it has to wait until others have finished, and
	// it is closed after StallTimeout. At least QueryBufferBytes. Default 512 MiB.
	InflightBytes int64

	// BacklogBytes is the memory that all connections together may use for the pipelines of clients that are blocked,
	// or that write before they read. One seventh of it is reserved for connections that use less than 1 MiB. Default,
	// also for 0: 112 MiB.
	BacklogBytes int64

	// PubSubHardBytes and PubSubSoftBytes limit the messages that are queued for a subscriber
	// (client-output-buffer-limit pubsub). Its connection is closed
	//
	//   - at once when they exceed PubSubHardBytes. Default 32 MiB; 64 KiB to 4 GiB.
	//   - when they have exceeded PubSubSoftBytes for Config.PubSubSoftTime. Default 8 MiB; 64 KiB to PubSubHardBytes.
	PubSubHardBytes int64
	PubSubSoftBytes int64
}

// SetMemoryLimits replaces the limits of the running server. Clients that hold more than a lower limit allows keep it, and
// get no more until enough is released.
func (s *Server) SetMemoryLimits(l MemoryLimits) {
	s.environment.setMemoryLimits(l)
	s.loadSettings()
}

func (e *environment) setMemoryLimits(l MemoryLimits) {
	e.memoryLimits.Store(&l)
	e.commandMemory.SetLimit(l.InflightBytes)
	e.backlogs.SetLimit(int(l.BacklogBytes))
	e.handshakes.SetQueueLimit(handshakeQueueLimit(l.BacklogBytes))
}

// limits returns the MemoryLimits in force, which may differ from those in environment.cfg.
func (e *environment) limits() *MemoryLimits { return e.memoryLimits.Load() }
