package sim

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/test/internal/consistency"
)

// keepOpen opens one stream after the other until stop is closed, and returns a function that returns the latest.
func (w *world) keepOpen(p port, role string, running *sync.WaitGroup, stop <-chan struct{}) func() consistency.Stream {
	var latest atomic.Pointer[stream]
	latest.Store(&stream{ended: true})
	running.Go(func() {
		for {
			s := &stream{portConn: portConn{world: w, find: p.find}, node: p.name, role: role}
			if s.connect() {
				latest.Store(s)
				s.receive(stop)
			}
			s.Close()
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	return func() consistency.Stream { return latest.Load() }
}

// stream is a consistency.Stream to a client port.
type stream struct {
	portConn
	node, role string

	mu      sync.Mutex
	pending []unanswered
	ended   bool
}

type unanswered struct {
	call     int64
	commands [][]string
	answered func([]any, consistency.Outcome)
}

// silence is how long a stream waits for the next reply. All timeouts and pauses are much shorter.
const silence = 40 * time.Second

func (s *stream) String() string { return fmt.Sprintf("%s at %s", s.role, s.node) }

func (s *stream) Send(commands [][]string, answered func([]any, consistency.Outcome)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	if len(s.pending) == 0 {
		s.nc.SetDeadline(time.Now().Add(silence))
	}
	s.world.book.Asked.Add(1)
	s.pending = append(s.pending, unanswered{s.world.book.At(time.Now()), commands, answered})
	if len(commands) > 1 {
		commands = slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})
	}
	for _, args := range commands {
		s.resp.AddWords(args...)
	}
	s.resp.Flush() // receive meets the same error
	return true
}

// receive passes replies on until the connection ends or stop is closed. What is left has an unknown outcome.
func (s *stream) receive(stop <-chan struct{}) {
	nc := s.nc
	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-stop:
			nc.Close()
		case <-over:
		}
	}()
	var err error
	for err == nil {
		err = s.receiveOne()
	}
	select {
	case <-stop:
	default:
		_, atAgent := s.process.(*agentHost)
		hungUp := atAgent && !errors.Is(err, syscall.ECONNRESET) // faults reset connections
		if hungUp || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errUnasked) {
			s.world.find("the %v: %v", s, err)
		}
	}
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	for _, u := range s.pending {
		s.answer(u, nil, consistency.Unknown)
	}
}

var errUnasked = errors.New("a reply without a command")

// receiveOne answers the oldest command or transaction.
func (s *stream) receiveOne() error {
	reply, err := s.resp.Receive()
	if err != nil {
		return err
	}
	s.mu.Lock()
	pending := s.pending
	s.mu.Unlock()
	if len(pending) == 0 {
		return errUnasked
	}
	u := pending[0]
	multi := len(u.commands) > 1
	for i := 0; multi && i <= len(u.commands); i++ { // up to the reply to EXEC
		next, err := s.resp.Receive()
		if err != nil {
			return err
		}
		if !reply.IsError() { // after the first error, nothing of the transaction may run
			reply = next
		}
	}
	replies, out := s.world.outcome(s.node, u.commands, reply)
	if multi && out == consistency.Done {
		replies, _ = replies[0].([]any)
	}
	s.advance()
	s.answer(u, replies, out)
	return nil
}

// advance forgets the oldest command, and starts the wait for the next reply.
func (s *stream) advance() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = s.pending[1:]
	var deadline time.Time
	if len(s.pending) > 0 {
		deadline = time.Now().Add(silence)
	}
	s.nc.SetDeadline(deadline)
}

func (s *stream) answer(u unanswered, replies []any, out consistency.Outcome) {
	if out == consistency.Unknown {
		s.world.book.Open.Add(1)
	}
	s.world.asked(question{u.call, s.world.book.At(time.Now()), s.role, s.node, u.commands, replies, out})
	u.answered(replies, out)
}
