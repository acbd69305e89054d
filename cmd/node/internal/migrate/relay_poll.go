package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/internal/ctxtime"
)

// poll lets an agent without traffic follow the migration. It also fetches its users' rights, because no node sees their commands.
func (r *Relay) poll() {
	var usedSource time.Time
	var confirmed string // the owner of a way back
	for r.ctx.Err() == nil {
		r.ask(r.ctx, "") // if it fails, the last answer holds
		record, pause := r.record(), pollInterval
		switch record.Phase {
		case status.Switched:
			if time.Since(usedSource) > 2*pollInterval { // which leaves time for the source's last messages
				r.closeIdle(0)
				r.pubsub.hangUp()
			}
		case status.Returning:
			if record.Owner != confirmed {
				err := r.confirm(record)
				r.report(err)
				if err == nil {
					confirmed = record.Owner
				}
			}
			pause = returnInterval
		case status.HoldingBack:
			r.outwaitCluster(r.ctx) // a failure shows in the next round
			pause = returnInterval
		default:
			r.report(r.probe())
			for _, user := range r.users() {
				user.LearnRights(r.ctx)
			}
		}
		if record.Phase != status.Switched {
			usedSource = time.Now()
		}
		r.closeIdle(idleTime)
		ctxtime.Sleep(r.ctx, pause)
	}
	r.closeIdle(0)
	r.pubsub.close()
}

// report keeps the outcome of a probe for Ready.
func (r *Relay) report(err error) {
	if errors.Is(err, errHeld) {
		return
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		err = fmt.Errorf("%w (give --source-tls-ca, or the --source-tls-fingerprint that holdfast migrate check prints)", err)
	}
	if err != nil {
		r.limitedLog.Warn("cannot relay to the source", "source", r.config.Source.String(), "error", err)
		err = fmt.Errorf("the agent cannot serve from the source of --migrate-from: %w", err)
	}
	r.problem.Store(&err)
}

// probe tries what a client's command would need. It also notices that the Sentinels have named another master.
func (r *Relay) probe() error {
	ctx, cancel := context.WithTimeout(r.ctx, 2*dialTimeout)
	defer cancel()
	c, err := r.tryAdmit(ctx, 2)
	if c == nil {
		return cmp.Or(err, errHeld)
	}
	if r.config.Source.sentinels != nil {
		if address, err := r.config.Source.locate(ctx); err == nil && address != c.address {
			r.drop(c)
			c, err = r.connect(ctx, 2)
			if err != nil {
				return err
			}
		}
	}
	if err := c.probe(ctx, true); err != nil {
		r.drop(c)
		return err
	}
	r.put(c)
	return r.followSubscriptions(ctx)
}

// confirm tells the way back, through the source, that this agent can serve from there.
func (r *Relay) confirm(record status.Migration) error {
	ctx, cancel := context.WithTimeout(r.ctx, 2*dialTimeout)
	defer cancel()
	c, err := r.connect(ctx, 2)
	if err != nil {
		return err
	}
	defer c.Close()
	if c.gate.owner != record.Owner {
		return errHeld // not yet, or this is another Redis: the command names the agent
	}
	if err := r.followSubscriptions(ctx); err != nil {
		return err
	}
	return c.write(ctx, respconn.Args("SADD", marksKey, readyMark+record.Owner+" "+r.config.Process))
}

// Ready fails while the source is the truth and the last probe of it has failed, so that a wrong --migrate-from stops a rolling
// deployment. An agent without a login of its own passes: only a client can tell it that the source is no longer needed.
func (r *Relay) Ready() error {
	if r.isSwitched() || !r.config.Cluster.LoggedIn() {
		return nil
	}
	return *r.problem.Load()
}
