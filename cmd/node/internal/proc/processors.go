package proc

import (
	"runtime"
	"syscall"
	"time"
)

// ProcessorUse returns a function for cluster.Config.ProcessorUse.
func ProcessorUse() func() float64 {
	since, before := time.Now(), processorTime()
	return func() float64 {
		now, used := time.Now(), processorTime()
		available := now.Sub(since) * time.Duration(runtime.GOMAXPROCS(0))
		part := float64(used-before) / float64(max(available, 1))
		since, before = now, used
		return part
	}
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for wrong arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
