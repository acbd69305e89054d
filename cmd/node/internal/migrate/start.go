package migrate

import (
	"context"
	"errors"
	"time"

	"holdfast/cluster/status"
)

// Start checks both sides, copies all keys, and then those that were written meanwhile.
func (m *Migrator) Start(ctx context.Context) error {
	copied := false
	err := m.run(ctx, func() error {
		if err := m.checkStart(ctx); err != nil {
			return err
		}
		if copied && m.hasGate() {
			if err := m.begin(ctx, status.Copied, patience); err != nil {
				return err
			}
		} else if err := m.firstCopy(ctx); err != nil {
			return err
		}
		copied = true
		for m.Follow {
			sleep(ctx, time.Second)
			if err := m.drain(ctx); err != nil {
				return err
			}
			m.failures = 0
		}
		return nil
	})
	if copied && (errors.Is(err, errSuperseded) || ctx.Err() != nil) {
		return nil
	}
	return err
}

func (m *Migrator) checkStart(ctx context.Context) error {
	if !m.owned {
		if err := m.inspect(ctx, false); err != nil {
			return err
		}
	}
	return m.checkLoss(ctx)
}

func (m *Migrator) firstCopy(ctx context.Context) error {
	if err := m.begin(ctx, status.Copying, patience); err != nil {
		return err
	}
	if err := m.copying.all(ctx); err != nil {
		return err
	}
	if err := m.catchUp(ctx, time.Second, m.drain); err != nil {
		return err
	}
	next := inPhase(m.record, status.Copied)
	next.Keys = m.copying.copied
	if err := m.setRecord(ctx, next); err != nil {
		return err
	}
	m.say("Copied %d keys. The source is still the only truth: run holdfast migrate switch.", next.Keys)
	return nil
}
