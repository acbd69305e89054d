package socket

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// The lookup outlasts the timeout of the connect, and nothing listens at the first address.
func TestSlowLookupDelaysDial(t *testing.T) { synctest.Test(t, testSlowLookupDelaysDial) }

func testSlowLookupDelaysDial(t *testing.T) {
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	const timeout = 3 * time.Second
	c, err := dial(t.Context(), func(ctx context.Context, _ string) ([]string, error) {
		time.Sleep(timeout + 100*time.Millisecond)
		return []string{"::1", "127.0.0.1"}, ctx.Err()
	}, "node.test:"+port, timeout)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}

func TestLookupIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		_, err := dial(t.Context(), func(ctx context.Context, _ string) ([]string, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, "node.test:1", time.Millisecond)
		if took := time.Since(begun); !errors.Is(err, context.DeadlineExceeded) || took != LookupTimeout {
			t.Errorf("got %v after %v, want a timeout after %v", err, took, LookupTimeout)
		}
	})
}
