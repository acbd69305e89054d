//go:build long

package backups

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"holdfast/test/kit/harness"
)

// HOLDFAST_OPERATORS is the number of sequences, which have consecutive seeds. They run at once, because each mostly waits.
func TestOperatorAtRandom(t *testing.T) {
	first, names := harness.Seed(t), slices.Sorted(maps.Keys(disasters))
	var running sync.WaitGroup
	for i := range harness.Setting(t, "HOLDFAST_OPERATORS", 4, strconv.Atoi) {
		running.Go(func() {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				o := newOperator(t, first+uint64(i))
				steps := make([]string, 16)
				for i := range steps {
					steps[i] = names[o.random.IntN(len(names))]
				}
				o.play(steps...)
			})
		})
	}
	running.Wait()
}
