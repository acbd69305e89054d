package history

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
)

// A check that would take too long ends at its time limit, also in virtual time.
func TestCheckEnds(t *testing.T) {
	var hard []porcupine.Operation
	for client := range 60 { // each may have run, in any order
		hard = append(hard, operation(client, 0, open, Op{Name: "SET", Key: "k", Value: int64(client)}, Result{Unknown: true}))
	}
	hard = append(hard, operation(60, 1, 2, Op{Name: "GET", Key: "k"}, Result{Value: -1})) // no client wrote this value
	synctest.Test(t, func(t *testing.T) {
		err := Check(hard, time.Second)
		if err == nil || !strings.Contains(err.Error(), "was not checked within 1s") {
			t.Error(err)
		}
	})
}
