package drill

import (
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// broker is a store with one channel and one list, which mistreats the tenth message or job.
type broker struct {
	fault string

	mu          sync.Mutex
	subscribers []*brokerConn
	list        []any
	counts      map[string]int
}

type brokerConn struct {
	*broker
	pushes chan any
	closed chan struct{}
	once   sync.Once
}

func (b *broker) dial(string) (Conn, error) {
	return &brokerConn{broker: b, pushes: make(chan any, 1000), closed: make(chan struct{})}, nil
}

func (c *brokerConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return nil
}

func (c *brokerConn) Send(...string) error { return errors.ErrUnsupported }

func (c *brokerConn) Receive() (any, error) {
	select {
	case push := <-c.pushes:
		return push, nil
	case <-c.closed:
		return nil, io.EOF
	}
}

func (c *brokerConn) Do(args ...string) (any, error) {
	time.Sleep(time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	if args[0] == "BLPOP" && len(c.list) == 0 {
		return nil, nil
	}
	fault := ""
	if c.counts[args[0]]++; c.counts[args[0]] == 10 {
		fault = c.fault
	}
	switch args[0] {
	case "SUBSCRIBE":
		c.subscribers = append(c.subscribers, c)
	case "PUBLISH":
		c.publish(args[2], fault)
	case "RPUSH":
		c.list = append(c.list, args[2])
	case "BLPOP":
		return c.pop(fault)
	case "LRANGE":
		return slices.Clone(c.list), nil
	}
	return nil, nil
}

func (b *broker) publish(message, fault string) {
	for _, s := range b.subscribers {
		switch fault {
		case "drop a message":
		case "disconnect a subscriber":
			s.Close()
		default:
			s.pushes <- []any{"message", "channel", message}
		}
	}
}

func (b *broker) pop(fault string) (any, error) {
	job := b.list[0]
	if fault != "repeat a job" {
		b.list = b.list[1:]
	}
	switch fault {
	case "drop a job":
		return nil, nil
	case "disconnect a worker":
		return nil, io.EOF
	}
	return []any{"queue", job}, nil
}

// A message or job that vanishes is found, unless the connection of its receiver has broken.
func TestDeliveries(t *testing.T) {
	type counts struct{ badMessages, badJobs, disconnected int }
	for fault, want := range map[string]counts{
		"none":                    {},
		"drop a message":          {badMessages: 1},
		"disconnect a subscriber": {disconnected: 1},
		"drop a job":              {badJobs: 1},
		"repeat a job":            {badJobs: 1},
		"disconnect a worker":     {},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &broker{fault: fault, counts: map[string]int{}}
			load := Start([]string{"in memory"}, Options{Deliveries: true, Dial: b.dial})
			time.Sleep(time.Second)
			load.Burst(5, 100)
			load.Stop()
			f, err := load.Verify("in memory")
			if got := (counts{f.BadMessages, f.BadJobs, f.Disconnected}); err != nil || got != want || min(f.Messages, f.Jobs) < 15 {
				t.Errorf("%s: got %v, %v, want %+v", fault, f, err, want)
			}
		})
	}
}
