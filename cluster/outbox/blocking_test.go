package outbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/fsm"
	"holdfast/test/kit/conversation"
)

// A client goes away, or its command is given up. It takes no element with it, whatever its node knows of its command at
// this moment.
func TestClientStopsWaiting(t *testing.T) {
	unblocked, gone := errors.New("unblocked"), fmt.Errorf("gone: %w", io.EOF)
	for _, test := range []struct {
		name  string
		reply error         // to AWAIT; nil: the true one
		lost  int           // how often UNAWAIT gets no reply
		after time.Duration // when the client goes
		cause error
		want  error
	}{
		{"it waits", nil, 0, time.Second, unblocked, unblocked},
		{"AWAIT is in flight", ErrUncertain, 0, 0, gone, gone},
		{"AWAIT may have taken an element", ErrUncertain, 0, 0, unblocked, ErrUncertain},
		{"AWAIT is given up", ErrUncertain, 0, time.Hour, unblocked, ErrUncertain},
		{"there is no leader for a while", nil, 3, time.Second, unblocked, ErrUncertain},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := conversation.NewMachine()
				lost := 0
				a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
					if string(call.Args[0]) == "UNAWAIT" && lost < test.lost {
						lost++
						return nil, ErrNoLeader
					}
					reply := m.Write(fsm.Request{Calls: []fsm.Call{call}})
					if string(call.Args[0]) == "AWAIT" && test.reply != nil {
						return nil, test.reply
					}
					return reply, nil
				}}
				ctx, leave := context.WithCancelCause(t.Context())
				if time.AfterFunc(test.after, func() { leave(test.cause) }); test.after == 0 {
					leave(test.cause)
				}
				if reply, err := a.Await(ctx, 1, call("BLPOP q 0")); err != test.want {
					t.Errorf("got %q, %v", reply, err)
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if m.Run(0, []string{"RPUSH", "q", "x"}); string(m.Run(0, []string{"LLEN", "q"})) != string(fsm.Int(1)) {
					t.Error("an element was given to a client that has gone")
				}
			})
		})
	}
}

// A client is served at the moment at which it gives up. It gets the element, also if it was taken for gone before.
func TestServedWhileGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := conversation.NewMachine()
		ctx, leave := context.WithCancel(t.Context())
		var mu sync.Mutex
		a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
			mu.Lock()
			defer mu.Unlock()
			return m.Write(fsm.Request{Calls: []fsm.Call{call}}), nil
		}}
		time.AfterFunc(time.Second, func() {
			mu.Lock()
			defer mu.Unlock()
			m.Run(0, []string{"RPUSH", "q", "x"})
			a.Again()
			leave()
		})
		if reply, err := a.Await(ctx, 1, call("BLPOP q 0")); string(reply) != "*2\r\n$1\r\nq\r\n$1\r\nx\r\n" {
			t.Errorf("got %q, %v", reply, err)
		}
	})
}

// A client waits, and then there is no leader for long. It may have got an element just before, so the error must not say
// that the command did not run.
func TestNoLeaderWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, asked := conversation.NewMachine(), 0
		a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
			if asked++; asked == 2 {
				return nil, ErrNoLeader
			}
			return m.Write(fsm.Request{Calls: []fsm.Call{call}}), nil
		}}
		if reply, err := a.Await(t.Context(), 1, call("BLPOP q 0")); err != ErrUncertain {
			t.Errorf("got %q, %v", reply, err)
		}
		synctest.Wait()
	})
}

// Nodes and agents report an outage with many different errors. After each of them, a client that has gone is still removed.
func TestGoneClientIsRemovedAfterAnyOutage(t *testing.T) {
	noNode := NewError("CLUSTERDOWN", "the agent cannot reach a node; the command did not run")
	for _, outage := range []error{ErrNoLeader, ErrDiskFull, ErrUncertain, noNode, asUncertain(noNode)} {
		synctest.Test(t, func(t *testing.T) {
			m, ends := conversation.NewMachine(), time.Now().Add(30*time.Second)
			a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
				if string(call.Args[0]) == "UNAWAIT" && time.Now().Before(ends) {
					return nil, outage
				}
				return m.Write(fsm.Request{Calls: []fsm.Call{call}}), nil
			}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			a.Await(ctx, 1, call("BLPOP q 0"))
			time.Sleep(time.Minute)
			synctest.Wait()
			m.Run(0, []string{"RPUSH", "q", "x"})
			if string(m.Run(0, []string{"LLEN", "q"})) != string(fsm.Int(1)) {
				t.Errorf("after %q, an element was given to a client that has gone", outage)
			}
		})
	}
}

func TestRemovalOfClientEndsWithTheOutbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(context.Context, fsm.Call) (fsm.Reply, error) {
			attempts++
			return nil, ErrClosed
		}}
		a.leave(t.Context(), []byte("1"))
		time.Sleep(time.Minute)
		synctest.Wait()
		if attempts != 1 {
			t.Errorf("got %d attempts, want 1", attempts)
		}
	})
}

// While writes are refused, the removal of a client that has gone is tried ever less often.
func TestLeaveBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		end := time.Now().Add(time.Minute)
		a := Awaiting{Received: func(uint64, fsm.Reply) {}, Write: func(context.Context, fsm.Call) (fsm.Reply, error) {
			if time.Now().After(end) {
				return fsm.OK, nil
			}
			attempts.Add(1)
			return nil, ErrNoLeader
		}}
		a.leave(t.Context(), []byte("1"))
		time.Sleep(2 * time.Minute)
		if got := attempts.Load(); got < 50 || got > 90 {
			t.Errorf("a minute has %d attempts", got)
		}
	})
}

// A client that was out of touch for longer than answers are retained is told that it may have missed one.
func TestAnswerMayHaveExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, asked := conversation.NewMachine(), 0
		a := Awaiting{Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
			asked++
			if asked == 2 {
				m.Run(0, []string{"RPUSH", "q", "x"})
				for range replyRetention / time.Second {
					time.Sleep(time.Second)
					m.Clock += 1000
					m.Reap()
				}
			}
			return m.Write(fsm.Request{Calls: []fsm.Call{call}}), nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if reply, err := a.Await(ctx, 1, call("BLPOP q 0")); err != ErrUncertain {
			t.Errorf("got %q, %v", reply, err)
		}
	})
}

// A blocked client waits for room as it waits for an element: until its own timeout.
func TestClientWaitsForRoom(t *testing.T) {
	for line, want := range map[string]string{"BLPOP q 0": "*2\r\n$1\r\nq\r\n$1\r\nx\r\n", "BLPOP q 7": string(fsm.NilArray)} {
		synctest.Test(t, func(t *testing.T) {
			m, room := conversation.NewMachine(), time.Now().Add(20*time.Second)
			m.Run(0, []string{"RPUSH", "q", "x"})
			a := Awaiting{Write: func(_ context.Context, call fsm.Call) (fsm.Reply, error) {
				if fsm.Waits(call.Args) && time.Now().Before(room) {
					time.Sleep(5 * time.Second)
					return nil, ErrNoRoom
				}
				return m.Write(fsm.Request{Calls: []fsm.Call{call}}), nil
			}}
			if reply, err := a.Await(t.Context(), 1, call(line)); string(reply) != want || time.Now().After(room) {
				t.Errorf("%s: got %q, %v, %v after there was room", line, reply, err, time.Since(room))
			}
		})
	}
}
