package tools

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"holdfast/cmd/node/internal/typed"
)

// revokeCommand is SESSION REVOKE USER, with the warning for which that reply has no room.
type revokeCommand struct {
	nodeAPI
	ID    string `arg:"" name:"user-id" help:"End the sessions of the user with this id. Write it exactly as the application stores it in the session."`
	Block string `env:"-" help:"Also drop the user's new sessions for this long, which stops a running request that changes the id." placeholder:"DURATION"`
}

func (revokeCommand) Help() string {
	return `The node must run with --http. The exit status is 1 if the user may still be logged in: some sessions cannot be read,
no policy has ever found a user, or none was revoked while a policy misses its sessions.

    holdfast sessions revoke 4711 --block 30s`
}

func (r *revokeCommand) Run() error {
	if strings.HasPrefix(r.ID, "redis://") || strings.HasPrefix(r.ID, "rediss://") { // the node would log it with its password
		return errors.New("<user-id>: want the id of a user; the address of the node goes into --nodes")
	}
	form := url.Values{"user": {r.ID}, "all": {"1"}}
	if r.Block != "" {
		block, err := typed.Duration(r.Block)
		if err != nil {
			return fmt.Errorf("--block: %w", err)
		}
		form.Set("block", fmt.Sprintf("%dms", block.Milliseconds()))
	}
	var answer struct {
		Revoked    int
		Unreadable *int
		Doubt      string
	}
	if err := r.post(context.Background(), "sessions/revoke", form, &answer); err != nil {
		return err
	}
	fmt.Println("Sessions revoked:", answer.Revoked)
	switch {
	case answer.Unreadable == nil:
		return fmt.Errorf("the node at %s is of an earlier release: it ignores --block, and does not say whether sessions are unreadable", r.at.base.Host)
	case *answer.Unreadable > 0:
		return fmt.Errorf("unreadable sessions may have been missed: the cluster has %d, and SESSION STATS shows under which prefix", *answer.Unreadable)
	case answer.Doubt != "":
		return fmt.Errorf("the user may still be logged in, because %s: run holdfast sessions detect --apply, and revoke again", answer.Doubt)
	}
	return nil
}
