package resp

import (
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// New state of a connection must not get lost in an agent's restart unnoticed.
func TestRestartCoversConnection(t *testing.T) {
	const (
		saved    = "socket profile ahead waits in out multi watch locks db readOnly usesScripts listener"
		excluded = "login subs redirectTarget replconf" // see isDetachable
		empty    = "batch inflight executing auditing reached missedBarrier detached"
		relearnt = "server throttle largeInput traffic databases publishWindow parking listing"
		ofNodes  = "agent maintenance namedMaster"
	)
	known := strings.Fields(strings.Join([]string{saved, excluded, empty, relearnt, ofNodes}, " "))
	for field := range reflect.TypeFor[conn]().Fields() {
		if !slices.Contains(known, field.Name) {
			t.Errorf("decide what becomes of conn.%s in a restart: see connState", field.Name)
		}
	}
}

// Agents of other releases read and write this form.
func TestStateFormat(t *testing.T) {
	const text = `{"Listener":"l","Sentinel":true,"User":"u","EmulateCluster":true,"ID":7,"Since":"2027-01-01T00:00:00Z","Protocol":3,"DB":2,` +
		`"Name":"n","LibName":"a","LibVersion":"1","NoEvict":true,"NoTouch":true,"ReadOnly":true,"ReplyMode":2,"Scripts":true,` +
		`"Locks":{"DB":1,"Token":"dA==","Seconds":20,"Keys":["aw=="]},"Watching":true,"Multi":true,"Aborted":true,"Queued":[["UElORw=="]],"Input":"KjE="}`
	state, err := decodeState([]byte(text))
	if got := string(state.encode()); got != text || err != nil || state.ReplyMode != replySkip {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := decodeState([]byte(`{"OfLaterRelease":true}`)); err == nil {
		t.Error("an unknown field is ignored")
	}
}

// lateListener returns its only connection some time after it was closed.
type lateListener struct {
	conn   net.Conn
	closed chan struct{}
}

func (l *lateListener) Addr() net.Addr { return &net.UnixAddr{} }

func (l *lateListener) Close() error {
	l.closed <- struct{}{}
	return nil
}

func (l *lateListener) Accept() (net.Conn, error) {
	if l.conn == nil {
		return nil, net.ErrClosed
	}
	<-l.closed
	time.Sleep(time.Second)
	defer func() { l.conn = nil }()
	return l.conn, nil
}

func TestDetachWaitsForAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(DefaultConfig(), newMemoryStore(), slog.New(slog.DiscardHandler))
		defer s.Close()
		nc, _ := net.Pipe()
		go s.Serve(&lateListener{nc, make(chan struct{}, 2)})
		synctest.Wait()
		if detached, err := s.Detach(time.Minute); len(detached) != 1 || err != nil {
			t.Errorf("got %d connections, %v", len(detached), err)
		}
	})
}
