package proc

import (
	"runtime"
	"syscall"
	"time"
)

// ProcessorUse returns a function for cluster.Config.ProcessorUse. Each call of that function returns the fraction of
// GOMAXPROCS processors that this process has used since the previous call.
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
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the error is ignored, because Getrusage fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
