package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// revokeCommand is SESSION REVOKE USER, with the warning for which that reply has no room.
type revokeCommand struct {
	nodeAPI
	ID    string `arg:"" help:"The user's id, exactly as the application stores it in the session."`
	Block string `env:"-" help:"Also drop the user's new sessions for this long, which stops a running request that changes the id." placeholder:"30s"`
}

func (revokeCommand) Help() string {
	return `The node must run with --http. The exit status is 1 if some sessions cannot be read, since they may be this user's.

    holdfast sessions revoke 4711 --block 30s`
}

func (r *revokeCommand) Run() error {
	body, err := r.call(http.MethodPost, "sessions/revoke", url.Values{"user": {r.ID}, "all": {"1"}, "block": {r.Block}})
	if err != nil {
		return err
	}
	var answer struct{ Revoked, Unreadable *int }
	if json.Unmarshal(body, &answer) != nil || answer.Revoked == nil {
		return fmt.Errorf("the answer of %s is not a Holdfast node's: check --http", r.HTTP)
	}
	fmt.Println("Sessions revoked:", *answer.Revoked)
	switch {
	case answer.Unreadable == nil:
		return fmt.Errorf("the node at %s is of an earlier release: it ignores --block, and does not say whether sessions are unreadable", r.HTTP)
	case *answer.Unreadable > 0:
		return fmt.Errorf("unreadable sessions may have been missed: there are %d, and SESSION STATS shows under which prefix", *answer.Unreadable)
	}
	return nil
}
