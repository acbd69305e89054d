package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/fsm"
)

// take returns an armed connection.
func (r *Relay) take(ctx context.Context, protocol int) (*conn, error) {
	c := r.takeIdle(protocol)
	if c == nil {
		return r.connect(ctx, protocol)
	}
	if time.Since(c.armed) > freshTime || !c.gate.isOpen() {
		if err := c.arm(ctx); err != nil {
			r.drop(c)
			return nil, err
		}
	}
	return c, nil
}

func (r *Relay) takeIdle(protocol int) *conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, idle := range slices.Backward(r.idle) {
		if idle.protocol == protocol {
			r.idle = slices.Delete(r.idle, i, i+1)
			return idle
		}
	}
	return nil
}

// connect returns a new, armed connection.
func (r *Relay) connect(ctx context.Context, protocol int) (*conn, error) {
	c, err := r.config.Source.dial(ctx, protocol)
	if err != nil {
		return nil, err
	}
	err = c.arm(ctx)
	if err == nil {
		err = r.adopt(ctx, c)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// adopt asks the cluster before the first use of a server. After a restart or a failover, the source may have an open gate although a
// hold has begun or the switch is over.
func (r *Relay) adopt(ctx context.Context, c *conn) error {
	r.mu.Lock()
	known := r.server == c.server()
	c.place = r.place
	r.mu.Unlock()
	if known {
		return nil
	}
	record, err := r.ask(ctx, "")
	if err != nil {
		return err
	}
	if c.isHoldfast() {
		info, _ := r.config.Cluster.Call(ctx, fsm.Call{Args: respconn.Args("INFO", "replication")}) // its user may be denied that
		if err := c.checkOutside(string(info)); err != nil {
			return err
		}
	}
	if record.Phase == status.Holding && c.gate.isOpen() {
		r.ask(ctx, record.Owner) // if it fails, the next attempt does it
		return errors.New("the source does not show the hold that the cluster has recorded")
	}
	if seen := c.gate; seen.isBehind(record) {
		if err := c.arm(ctx); err != nil || c.gate != seen {
			return cmp.Or(err, errChanged)
		}
		return errBehind
	}
	r.closeIdle(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.server = c.server()
	r.place++
	c.place = r.place
	return nil
}

func (r *Relay) put(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.record().Phase == status.Switched || c.server() != r.server {
		c.Close()
		return
	}
	r.idle = append(r.idle, c)
}

// drop closes a connection that has broken or no longer leads to the master, and the idle ones, which have probably shared its fate.
func (r *Relay) drop(c *conn) {
	c.Close()
	r.closeIdle(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.process() == "" { // it may have restarted
		r.server = ""
	}
}

func (r *Relay) closeIdle(after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = slices.DeleteFunc(r.idle, func(c *conn) bool {
		old := time.Since(c.armed) >= after
		if old {
			c.Close()
		}
		return old
	})
}
