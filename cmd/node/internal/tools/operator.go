package tools

import (
	"context"
	"time"

	"holdfast/cmd/node/internal/cli"
)

// Operator does for other packages what the commands may-stop and member do. Each call asks the first of the nodes that answers.
type Operator struct{ Cluster cli.Cluster }

// operatorTimeout is the default of those commands' --timeout.
const operatorTimeout = 40 * time.Second

func (o Operator) api() *nodeAPI { return &nodeAPI{nodes: &o.Cluster, Timeout: operatorTimeout} }

// MayStop returns why the node with an id may stop, or as an error why it may not or nobody can tell.
func (o Operator) MayStop(ctx context.Context, id string) (why string, err error) {
	return o.api().mayStop(ctx, id)
}

// Handover makes the voter with an id the leader, or with "" the follower with the least lag, and waits until it leads.
func (o Operator) Handover(ctx context.Context, id string) (leader string, err error) {
	return o.api().handover(ctx, id)
}

// Member is a row of holdfast member list.
type Member struct {
	ID, Address       string
	Up, Leader, Voter bool
}

// Members lists the members.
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
