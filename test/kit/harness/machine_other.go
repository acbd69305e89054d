//go:build !linux

package harness

import (
	"fmt"
	"runtime"
)

// Machine describes the processors.
func Machine() string { return fmt.Sprintf("%d × %s", runtime.NumCPU(), runtime.GOARCH) }
