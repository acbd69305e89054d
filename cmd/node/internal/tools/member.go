package tools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
)

// memberCommand is "holdfast member", which lists and changes the membership without a Redis client, since the
// container image has none.
type memberCommand struct {
	nodeAPI
	List     memberList     `cmd:"" help:"List the members."`
	Remove   memberRemove   `cmd:"" help:"Remove a stopped node from the cluster, as CLUSTER FORGET does."`
	Handover memberHandover `cmd:"" help:"Transfer leadership, and wait until the new leader has taken over."`
}

type memberList struct {
	JSON bool `name:"json" env:"-" help:"Print the members as JSON."`
}

func (l *memberList) Run(m *memberCommand) error {
	view, err := m.cluster(context.Background())
	if err != nil {
		return err
	}
	if !l.JSON {
		return printMembers(os.Stdout, view.Members)
	}
	var whole struct{ Members json.RawMessage }
	if err := json.Unmarshal(view.raw, &whole); err != nil {
		return err
	}
	return printJSON(whole.Members)
}

type memberRemove struct {
	ID string `arg:"" help:"Remove the node with this id."`
}

func (r *memberRemove) Run(m *memberCommand) error {
	err := m.post(context.Background(), "cluster/forget", url.Values{"id": {r.ID}}, &struct{}{})
	if strings.Contains(fmt.Sprint(err), "can't forget myself") { // Redis's reply, which does not say what to do
		return fmt.Errorf("%s is the node that was asked: stop it first, and ask another", terminalSafe(r.ID))
	}
	if err != nil {
		return err
	}
	fmt.Println(terminalSafe(r.ID), "is removed; drop it from --join of the other nodes")
	fmt.Println("A removal does not revoke its host's copies of the cluster's secret and of the password of the user default. " +
		"Unless you have locked that host out already, wipe it or run holdfast init --lock-out: see docs/operate/stolen-host.md")
	return nil
}

type memberHandover struct {
	ID string `arg:"" optional:"" help:"Make the voter with this id the leader. Default: the follower with the least lag."`
}

func (h *memberHandover) Run(m *memberCommand) error {
	leader, err := m.handover(context.Background(), h.ID)
	if err != nil {
		return err
	}
	fmt.Println(terminalSafe(leader), "leads")
	return nil
}

func (a *nodeAPI) handover(ctx context.Context, id string) (leader string, err error) {
	if id == "" {
		view, err := a.cluster(ctx)
		if err != nil {
			return "", err
		}
		id, err = successor(view.Members)
		if err != nil {
			return "", err
		}
	}
	return id, a.post(ctx, "cluster/leader", url.Values{"id": {id}}, &struct{}{})
}

// successor returns the follower that is up, votes and has the least lag.
func successor(members []memberView) (string, error) {
	fit := slices.DeleteFunc(slices.Clone(members), func(m memberView) bool { return m.role() != "voter" || m.state() != "up" })
	if len(fit) == 0 {
		return "", errors.New("no other voter is up")
	}
	return slices.MinFunc(fit, func(a, b memberView) int { return cmp.Compare(a.Lag, b.Lag) }).ID, nil
}
