package consistency

import (
	"fmt"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/test/internal/history"
)

// sessions are keys that are set once with a TTL. Clients prolong some, and read all of them until
// well after their end. None may end early, and none may come back. Now and then there is a policy by which
// sessions that were prolonged may end a little late.
type sessions struct {
	mu         sync.Mutex
	last       int64
	alive      []token
	operations []porcupine.Operation
}

type token struct {
	key     string
	value   int64
	ttl     time.Duration
	dropped time.Time // when clients stop reading it
}

// MaxTTL is the longest TTL of any key that clients leave behind.
const MaxTTL = 12 * time.Second

const (
	tokensAtATime = 30
	minTokenTTL   = 300 * time.Millisecond
	afterlife     = 4 * time.Second
	latePercent   = 20
)

func (s *sessions) step(c *Client) {
	if c.dice.IntN(100) == 0 {
		c.Do("POLICY", "SET", "session:", "touch", []string{"0%", fmt.Sprint(latePercent, "%")}[c.dice.IntN(2)])
	}
	ttl := minTokenTTL + time.Duration(c.dice.Int64N(int64(MaxTTL-minTokenTTL)))
	op := history.Op{TTL: ttl.Milliseconds() * 1000}
	t := s.choose(c)
	switch n := c.dice.IntN(100); {
	case t == nil:
		op.Name = "SET"
		t = s.issue(ttl)
		op.Value = t.value
	case n < 70 || c.napped:
		op.Name = "GET"
	case n < 90:
		op.Name = "PTTL"
	default:
		op.Name = "PEXPIRE"
		if c.dice.IntN(3) > 0 { // the same again, as session stores ask for
			ttl = t.ttl
		}
		op.TTL = ttl.Milliseconds() * 1000
		op.Late = op.TTL * latePercent / 100
		s.prolong(t.key, ttl)
	}
	op.Key = t.key
	operation, ok := keep(c, op)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.operations = append(s.operations, operation)
}

// choose returns a key to use, or nil if it is time to set a new one.
func (s *sessions) choose(c *Client) *token {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.alive[:0]
	for _, t := range s.alive {
		if time.Now().Before(t.dropped) {
			kept = append(kept, t)
		}
	}
	s.alive = kept
	if len(s.alive) < tokensAtATime {
		return nil
	}
	t := s.alive[c.dice.IntN(len(s.alive))]
	return &t
}

func (s *sessions) issue(ttl time.Duration) *token {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	t := token{fmt.Sprintf("session:%d", s.last), s.last * 1000, ttl, time.Now().Add(ttl + afterlife)}
	s.alive = append(s.alive, t)
	return &t
}

func (s *sessions) prolong(key string, ttl time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.alive {
		if s.alive[i].key == key {
			s.alive[i].dropped = time.Now().Add(ttl + afterlife)
		}
	}
}

func (s *sessions) evaluate(c *Client) error {
	// Each session is read once more.
	for i := int64(1); i <= s.last; i++ {
		if operation, ok := keep(c, history.Op{Name: "GET", Key: fmt.Sprintf("session:%d", i)}); ok {
			s.operations = append(s.operations, operation)
		}
	}
	if err := history.CheckSkewed(s.operations, c.Skew, checkTime); err != nil {
		c.Find("sessions: %v", err)
	}
	return nil
}
