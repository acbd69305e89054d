//go:build long

package sim

import (
	"testing"
	"time"

	"holdfast/test/internal/faults"
	"holdfast/test/kit/need"
)

func TestSimWithReusedAddresses(t *testing.T) {
	t.Parallel()
	sum := &totals{faults: faults.Counts{}}
	for _, text := range runFor(t, 3*time.Second, need.Seed(t), 3, []string{"reuse"}, bugs{}, sum, "") {
		t.Error(text)
	}
}
