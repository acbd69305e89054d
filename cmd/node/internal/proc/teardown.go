package proc

import (
	"log/slog"
	"time"

	"holdfast/cluster/tick"
)

// slowTeardown is the process size, in bytes, from which the kernel takes longer to free the memory than an election
// takes.
const slowTeardown = 256 << 20

// DeferTeardown blocks until this process is large, and then arranges that its sockets close before its memory is
// freed, however the process dies.
//
// Linux tears down the address space of a dying process first, at about 100 ms per gigabyte, and only then closes the
// sockets by which peers and clients notice the death. It skips the teardown while another process shares the address
// space. DeferTeardown therefore starts such a process, which runs no Go code, holds none of this process's files, and
// exits once the failover is over.
func DeferTeardown(log *slog.Logger) {
	for readMetric("/memory/classes/total:bytes") < slowTeardown {
		<-tick.Next(time.Second)
	}
	if err := keepAddressSpace(); err != nil {
		log.Info("if this process is killed, failover waits until its memory is freed", "reason", err)
	}
}
