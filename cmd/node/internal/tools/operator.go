package tools

import (
	"context"
	"time"

	"holdfast/cmd/node/internal/cli"
)

// Operator gives other packages the functions of "holdfast may-stop" and "holdfast member". Each call goes to the first
// node of Cluster that answers.
type Operator struct{ Cluster cli.Cluster }

// operatorTimeout bounds each request of an Operator. It equals the default of nodeAPI.Timeout.
const operatorTimeout = 40 * time.Second

func (o Operator) api() *nodeAPI { return &nodeAPI{nodes: &o.Cluster, Timeout: operatorTimeout} }

// MayStop asks whether the node with this id may stop. It returns the reason if so, and an error if the node must not
// stop or the answer is unknown.
func (o Operator) MayStop(ctx context.Context, id string) (why string, err error) {
	return o.api().mayStop(ctx, id)
}

// Handover transfers leadership to the voter with this id, waits until it leads, and returns its id. An empty id
// selects the follower with the least lag.
func (o Operator) Handover(ctx context.Context, id string) (leader string, err error) {
	return o.api().handover(ctx, id)
}

// Member describes a cluster member, like a row of "holdfast member list".
type Member struct {
	ID, Address       string
	Up, Leader, Voter bool
}

// Members returns the cluster's members, as seen by the first node that answers.
func (o Operator) Members(ctx context.Context) (members []Member, err error) {
	view, err := o.api().cluster(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range view.Members {
		members = append(members, Member{ID: m.ID, Address: m.Address, Up: m.Up, Leader: m.Leader, Voter: m.Voter})
	}
	return members, nil
}
