package idletimeout

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/test/kit/virtual"
)

// The wait for an answer ends one idle timeout after the last byte of the request has moved.
func TestTimeoutBeginsWhenBytesStop(t *testing.T) {
	for degradation, want := range map[virtual.Degradation]time.Duration{{}: time.Second, {MTU: 1500}: time.Second, {Rate: 50_000}: 21 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			network, alive := virtual.NewNetwork(rand.New(rand.NewPCG(1, 0))), func() bool { return true }
			network.Listen("b", "b:1", alive)
			raw, err := network.Dial("a", "b:1", time.Second, alive)
			if err != nil {
				t.Fatal(err)
			}
			network.Degrade(degradation, virtual.Wire{From: "a", To: "b"})
			c, began := &Conn{Conn: raw}, time.Now()
			c.SetIdleTimeout(time.Second)
			c.Write(make([]byte, 1_000_000))
			_, err = io.ReadAll(c)
			if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took < want || took > want+time.Second/2 {
				t.Errorf("%+v: %v after %v, want a timeout after %v", degradation, err, took, want)
			}
		})
	}
}
