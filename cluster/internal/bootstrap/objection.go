package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/internal/ctxtime"
)

// objectionInterval is the time between two calls of Deps.Objection, so that a node notices when its cause has passed.
const objectionInterval = 2 * time.Second

var errUnasked = errors.New("waiting to form a cluster until the backups have been checked")

// watchObjection calls Deps.Objection in the background until ctx ends. That call may hang, and must not delay a node
// that finds a cluster to join.
func (c *Coordinator) watchObjection(ctx context.Context) {
	if c.Objection == nil {
		return
	}
	c.objection.Store(&errUnasked)
	go func() {
		for {
			err := c.Objection(ctx)
			if err != nil {
				err = fmt.Errorf("%w, since %w", errDisagreement, err)
			}
			c.objection.Store(&err)
			if !ctxtime.Sleep(ctx, objectionInterval) {
				return
			}
		}
	}()
}

// lastObjection returns why this node must not help to bootstrap a cluster at the moment, or nil if it may.
func (c *Coordinator) lastObjection() error {
	if last := c.objection.Load(); last != nil {
		return *last
	}
	return nil
}
