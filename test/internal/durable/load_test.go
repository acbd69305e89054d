package durable

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowStore is a connection to a store that takes a millisecond for whatever it is sent.
type slowStore struct {
	net.Conn
	read     func(saved string) string // what a read returns, given the last save
	saved    map[string]string
	received []*request
}

func (*slowStore) SetDeadline(time.Time) error { return nil }

func (s *slowStore) send(requests []*request) error {
	s.received = append(s.received, requests...)
	return nil
}

func (s *slowStore) receive(done []*request) ([]*request, error) {
	time.Sleep(time.Millisecond)
	for _, r := range s.received {
		if r.saving {
			s.saved[r.key] = r.value
		} else {
			r.found = checksum([]byte(s.read(s.saved[r.key])))
		}
	}
	done, s.received = append(done, s.received...), nil
	return done, nil
}

func runAt(t *testing.T, style Style, read func(saved string) string) (latencies []time.Duration, err error) {
	synctest.Test(t, func(t *testing.T) {
		dial := func() (conn, error) { return &slowStore{read: read, saved: map[string]string{}}, nil }
		c, _ := setups(Load{style, 10, 30}, false, dial, 2)[0].Connect()
		latencies, err = c.Run(100 * time.Millisecond)
	})
	return latencies, err
}

// Two connections share ten requests. Separate commands wait for the four others of their connection.
func TestLatencyIncludesTheWaitForAConnection(t *testing.T) {
	for style, want := range map[Style]time.Duration{Separate: 10 * time.Millisecond, Batched: 2 * time.Millisecond} {
		latencies, err := runAt(t, style, func(saved string) string { return cmp.Or(saved, "first") })
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.Max(latencies); got != want {
			t.Errorf("%s: the longest latency is %v, want %v", style, got, want)
		}
		if got, want := len(latencies), int(10*100*time.Millisecond/want); got < want-10 || got > want+10 {
			t.Errorf("%s: %d requests, want about %d", style, got, want)
		}
	}
}

func TestWrongReadsFailTheRun(t *testing.T) {
	for _, found := range []string{"", "stale"} {
		_, err := runAt(t, Batched, func(string) string { return found })
		if err == nil || !strings.Contains(err.Error(), "is missing") {
			t.Errorf("all reads find %q: got %v", found, err)
		}
	}
}

func TestMissingPeerNamesItsInstaller(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	_, _, err := Peers()[0].Find()
	if err == nil || !strings.Contains(err.Error(), "scripts/deps bench") {
		t.Errorf("got %v", err)
	}
}
