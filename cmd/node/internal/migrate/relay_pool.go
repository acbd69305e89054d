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

// take returns a pooled or new connection to the source that watches the gate, with the gate's value in conn.gate.
func (r *Relay) take(ctx context.Context, protocol int) (*conn, error) {
	c := r.takeIdle(protocol)
	if c == nil {
		return r.connect(ctx, protocol)
	}
	if time.Since(c.gateReadAt) > freshTime || !c.gate.isOpen() {
		if err := c.watchGate(ctx); err != nil {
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

// connect returns a new connection to the source that watches the gate, and whose server has passed verifyServer.
func (r *Relay) connect(ctx context.Context, protocol int) (*conn, error) {
	c, err := r.config.Source.dial(ctx, protocol)
	if err != nil {
		return nil, err
	}
	err = c.watchGate(ctx)
	if err == nil {
		err = r.verifyServer(ctx, c)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// verifyServer checks a server process of the source against the cluster's record before the Relay first uses it. After
// a restart or a failover, the source may show an earlier, open gate although a hold has begun or the switch is
// complete.
func (r *Relay) verifyServer(ctx context.Context, c *conn) error {
	r.mu.Lock()
	known := r.server == c.server()
	c.backend = r.backend
	r.mu.Unlock()
	if known {
		return nil
	}
	record, err := r.fetchRecord(ctx, "")
	if err != nil {
		return err
	}
	if c.isHoldfast() {
		// the error is ignored, because the agent's ACL user may be denied INFO
		info, _ := r.config.Cluster.Call(ctx, fsm.Call{Args: respconn.Args("INFO", "replication")})
		if err := c.checkOutside(string(info)); err != nil {
			return err
		}
	}
	if record.Phase == status.Holding && c.gate.isOpen() {
		r.fetchRecord(ctx, record.Owner) // abandon the migration's hold; if this fails, the next connection attempt tries again
		return errors.New("the source does not show the hold that the cluster has recorded")
	}
	if seen := c.gate; seen.isBehind(record) {
		if err := c.watchGate(ctx); err != nil || c.gate != seen {
			return cmp.Or(err, errChanged)
		}
		return errBehind
	}
	r.closeIdle(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.server = c.server()
	r.backend++
	c.backend = r.backend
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

// drop closes a connection that has broken or does not lead to the master anymore. It also closes all idle connections,
// which probably have the same problem.
func (r *Relay) drop(c *conn) {
	c.Close()
	r.closeIdle(0)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.process() == "" { // without a run_id a restart cannot be detected, so verify the server again
		r.server = ""
	}
}

func (r *Relay) closeIdle(after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = slices.DeleteFunc(r.idle, func(c *conn) bool {
		old := time.Since(c.gateReadAt) >= after
		if old {
			c.Close()
		}
		return old
	})
}
