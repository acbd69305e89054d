package tools

import (
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
)

// bar is a progress bar. Lines that are written to it appear above it.
type bar struct{ *progressbar.ProgressBar }

// The values for newBar's parameter unit: a bar shows either a count or bytes.
var (
	asCount = progressbar.OptionShowCount()
	asBytes = progressbar.OptionShowBytes(true)
)

// newBar returns a progress bar on standard error. total is -1 if it is unknown.
func newBar(total int64, unit progressbar.Option) bar {
	return bar{progressbar.NewOptions64(total, unit, progressbar.OptionSetWriter(os.Stderr), progressbar.OptionClearOnFinish(),
		progressbar.OptionFullWidth(), progressbar.OptionThrottle(100*time.Millisecond))}
}

func (b bar) show(done, total int64) {
	if total != b.GetMax64() {
		b.ChangeMax64(total)
	}
	b.Set64(done)
}

func (b bar) Write(line []byte) (int, error) {
	b.Clear()
	return os.Stderr.Write(line)
}
