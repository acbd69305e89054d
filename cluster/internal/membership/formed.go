package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"holdfast/cluster/internal/bus"
	"holdfast/fsm"
	"holdfast/internal/audit"
)

// declareFormed completes the bootstrap: it commits the cluster version, the first ACL users, and then the entry that
// lets the cluster accept clients.
func (m *Manager) declareFormed() error {
	m.admitting.Lock()
	defer m.admitting.Unlock()
	if err := m.checkAgreement(); err != nil || m.Replica.Formed() {
		return err
	}
	if err := m.raiseAlone(); err != nil {
		return err
	}
	if err := m.commitFirstUsers(); err != nil {
		return err
	}
	err := m.Proposer.ProposeAndWait(func(at fsm.Millis) []byte { return fsm.AppendFormed(nil, at, m.Dir.ClusterID()) })
	if err != nil {
		return err
	}
	m.Log.Info("cluster formed", "cluster", m.Dir.ClusterID())
	m.Proposer.Notify()
	return nil
}

// checkAgreement returns an error if the cluster has not formed yet and its nodes, including those in joining, disagree
// about its initial state. It first catches up with the log, because only then does a new leader know whether the
// cluster has formed. So after it has succeeded, the caller can rely on Replica.Formed.
func (m *Manager) checkAgreement(joining ...bus.Hello) error {
	if m.Replica.Formed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.Ctx, configTimeout)
	defer cancel()
	if err := m.Index.CatchUp(ctx); err != nil || m.Replica.Formed() {
		return err
	}
	return m.Bootstrap.Disagreement(joining...)
}

// firstUsersOrigin is the sender name under which the request that creates the first ACL users is registered. No node
// can have this id.
const firstUsersOrigin = "(first users)"

// commitFirstUsers puts the initial ACL users into the log. The leader calls it before it declares the cluster formed,
// so the users precede every client request, and are never loaded again.
func (m *Manager) commitFirstUsers() error {
	users := m.Bootstrap.BootstrapUsers()
	if users == nil {
		return nil
	}
	earlier, _ := m.Machine.Registered(firstUsersOrigin)
	nonce := rand.Uint64() | 1
	err := m.Proposer.ProposeAndWait(func(at fsm.Millis) []byte {
		return fsm.AppendRegistration(nil, at, firstUsersOrigin, nonce, earlier.Incarnation)
	})
	if err != nil {
		return err
	}
	// The entry that registers firstUsersOrigin has just been applied, and with it everything that an earlier leader
	// committed, so the state shows whether the initial ACL users are already loaded.
	if origin, _ := m.Machine.Registered(firstUsersOrigin); !m.Replica.Formed() && len(m.Machine.Users().All()) == 0 {
		load := fsm.Request{Calls: []fsm.Call{{Args: users.LoadCommand()}}}
		if err := fsm.CheckRequest(load, m.Versions.Current()); err != nil {
			return fmt.Errorf("the users of the ACL file cannot be loaded: %w", err)
		}
		section := fsm.Section{Incarnation: origin.Incarnation, Count: 1, Requests: fsm.AppendRequest(nil, 1, load)}
		_, _, err = m.Proposer.Commit(fsm.AppendEntry(nil, m.Clocks.Now(), 0, append(fsm.Marks(m.Versions.Current()), section)), 1)
		if err != nil || len(m.Machine.Users().All()) == 0 {
			return errors.Join(errors.New("the first users were not applied"), err)
		}
		m.Log.Info("users of the ACL file loaded", "users", len(users.All()))
		audit.Write(m.Log, audit.OfSetting(m.NodeID, "acl|load", slog.Int("users", len(users.All()))))
	}
	return m.Proposer.Depart(firstUsersOrigin)
}
