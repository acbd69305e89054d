package migrate

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/status"
	"holdfast/cmd/node/internal/plural"
	"holdfast/internal/ctxtime"
)

// Start checks both sides, copies all keys from the source to the cluster, and then copies the keys that were written
// meanwhile. The source stays authoritative.
func (m *Migrator) Start(ctx context.Context) error {
	copied := false
	err := m.run(ctx, func() error {
		if err := m.checkAll(ctx, m.inspectOnce, m.checkLoss); err != nil {
			return err
		}
		if copied && m.hasGate() { // an earlier attempt has copied all keys, and then failed during --follow, so resume following
			if err := m.begin(ctx, status.Copied, retryTimeout); err != nil {
				return err
			}
			return m.follow(ctx)
		}
		if err := m.firstCopy(ctx); err != nil {
			return err
		}
		copied = true
		return m.follow(ctx)
	})
	switch {
	case copied && errors.Is(err, errSuperseded):
		m.say("Another holdfast migrate has taken over, so this one ends. If that one does not switch, run start --follow again.")
		return nil
	case copied && ctx.Err() != nil:
		return nil
	}
	return err
}

// follow copies the changed keys once per second if Options.Follow is set, until an error occurs or ctx ends.
func (m *Migrator) follow(ctx context.Context) error {
	for m.Follow {
		ctxtime.Sleep(ctx, time.Second)
		if err := m.drain(ctx); err != nil {
			return err
		}
		m.failures = 0
	}
	return nil
}

func (m *Migrator) firstCopy(ctx context.Context) error {
	m.notes.RefusedSwitch = ""
	if err := m.begin(ctx, status.Copying, retryTimeout); err != nil {
		return err
	}
	if err := m.copying.all(ctx); err != nil {
		return err
	}
	if err := m.catchUp(ctx, time.Second, m.drain); err != nil {
		return err
	}
	keys, _, err := m.contents(ctx)
	if err != nil {
		return err
	}
	next := inPhase(m.record, status.Copied)
	next.Keys = keys
	if err := m.setRecord(ctx, next); err != nil {
		return err
	}
	m.say("Copied %s. The source is still authoritative: run holdfast migrate switch.", plural.Of(keys, "key"))
	return nil
}
