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

// poll periodically fetches the cluster's migration record until the Relay is closed, so that an agent follows the
// migration even without client traffic. While the source is authoritative, it also probes the source and refreshes the
// users' ACL rules, which the agent enforces itself because no node sees the commands.
func (r *Relay) poll() {
	var usedSource time.Time
	var confirmed string // id of the last rollback's owner (a run of holdfast migrate) to which this agent has confirmed readiness
	for r.ctx.Err() == nil {
		r.fetchRecord(r.ctx, "") // on failure, the cached record stays in use
		record, pause := r.record(), pollInterval
		switch record.Phase {
		case status.Switched:
			if time.Since(usedSource) > 2*pollInterval {
				// Disconnect from the source only some time after the switch, so that its last Pub/Sub messages still
				// arrive.
				r.closeIdle(0)
				r.pubsub.disconnect()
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
			r.awaitClusterHold(r.ctx) // an error is ignored, because the next round tries again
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

// report stores the result of a probe of the source for Ready, and logs a failure. It ignores errHeld, which means that
// the outcome of a switch is not known yet, and says nothing about the source's health.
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

// probe tests that the source would serve a client's command. It also reconnects if the Sentinels name a different
// master, and repeats missing subscriptions at the source.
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

// confirm tells a rollback that this agent can serve from the source. It repeats its clients' subscriptions there, and
// then adds a readiness member to the source's set of changed keys, for which Migrator.awaitAgents waits.
func (r *Relay) confirm(record status.Migration) error {
	ctx, cancel := context.WithTimeout(r.ctx, 2*dialTimeout)
	defer cancel()
	c, err := r.connect(ctx, 2)
	if err != nil {
		return err
	}
	defer c.Close()
	if c.gate.owner != record.Owner {
		// Either the rollback has not set its gate key at the source yet, or this agent relays to a different Redis. In
		// the second case the rollback times out and names this agent.
		return errHeld
	}
	if err := r.followSubscriptions(ctx); err != nil {
		return err
	}
	return c.write(ctx, respconn.Args("SADD", changedSetKey, readyMemberPrefix+record.Owner+" "+r.config.Process))
}

// Ready returns an error while the source is authoritative and its last probe has failed, so that a wrong
// --migrate-from stops a rolling deployment. An agent without a login of its own is always ready. It can read the
// migration record only with a client's login, so without clients it would never learn that the source is not needed
// anymore.
func (r *Relay) Ready() error {
	if r.isSwitched() || !r.config.Cluster.LoggedIn() {
		return nil
	}
	return *r.problem.Load()
}
