package tools

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"holdfast/cmd/node/internal/flagvalue"
)

// revokeCommand is "holdfast sessions revoke". It runs SESSION REVOKE USER, and also warns if sessions may have been
// missed, which that command's reply cannot express.
type revokeCommand struct {
	nodeAPI
	ID     string  `arg:"" name:"user-id" help:"End the sessions of the user with this id. Write it exactly as the application stores it in the session."`
	Prefix *string `env:"-" help:"End only the sessions of the application whose policy has exactly this prefix." placeholder:"PREFIX"`
	DB     string  `name:"db" env:"-" help:"End only the sessions in this database." placeholder:"INDEX"`
	Block  string  `env:"-" help:"Also drop the user's new logins for this long, which stops a running request whose session has lost its mark." placeholder:"DURATION"`
}

func (revokeCommand) Help() string {
	return `The node must run with --http. The exit status is 1 if the user may still be logged in: some sessions cannot be read,
no policy has ever found a user, a sample of the keys has sessions that the policies miss, a slow request can survive without
--block, or an ACL user that sees only some sessions has found none.
If the id has sessions in several applications, nothing is revoked until --prefix or --db names one.

    holdfast sessions revoke 4711`
}

// checkUserID refuses a server URL that was given by mistake as a user id, because the node could log it, including any
// password in it.
func checkUserID(id string) error {
	if strings.HasPrefix(id, "redis://") || strings.HasPrefix(id, "rediss://") {
		return errors.New("<user-id>: want the id of a user; the address of the node goes into --nodes")
	}
	return nil
}

// explainMissingPolicy adds the usual fix to the error of a cluster that has no session policy.
func explainMissingPolicy(err error) error {
	if strings.Contains(err.Error(), "no session policy is set") {
		return fmt.Errorf("%w, or run holdfast sessions detect --apply", err)
	}
	return err
}

func (r *revokeCommand) Run() error {
	if err := checkUserID(r.ID); err != nil {
		return err
	}
	form := url.Values{"user": {r.ID}, "all": {"1"}}
	if r.Prefix != nil {
		form = url.Values{"user": {r.ID}, "prefix": {*r.Prefix}}
	}
	form.Set("single", "1")
	if r.DB != "" {
		form.Set("db", r.DB)
		form.Del("all")
		form.Set("handle", "") // makes a node that does not know db refuse the request, instead of revoking too much
	}
	if r.Block != "" {
		block, err := flagvalue.Duration(r.Block)
		if err != nil {
			return fmt.Errorf("--block: %w", err)
		}
		form.Set("block", fmt.Sprintf("%dms", block.Milliseconds()))
	}
	var answer revocation
	err := r.post(context.Background(), "sessions/revoke", form, &answer)
	if r.DB != "" && strings.Contains(fmt.Sprint(err), "one of handle, prefix and all=1") {
		return fmt.Errorf("nothing was revoked: the node at %s is of an earlier release, which does not know --db", r.at.base.Host)
	}
	if r.Prefix != nil && strings.Contains(fmt.Sprint(err), "either handle or all=1") {
		return fmt.Errorf("nothing was revoked: the node at %s is of an earlier release, which does not know --prefix", r.at.base.Host)
	}
	if err != nil && strings.Contains(err.Error(), "several applications") {
		return fmt.Errorf("%s: name one with --prefix or --db", terminalSafe(err.Error()))
	}
	if err != nil {
		return explainMissingPolicy(err)
	}
	answer.print(r.ID)
	switch {
	case answer.Unreadable == nil:
		return fmt.Errorf("the node at %s is of an earlier release: it ignores --block, and does not say whether sessions are unreadable", r.at.base.Host)
	case *answer.Unreadable > 0:
		return fmt.Errorf("unreadable sessions may have been missed: the cluster has %d, and SESSION STATS shows under which prefix", *answer.Unreadable)
	case answer.NeedsBlock:
		return fmt.Errorf("the user may be logged in again, because %s: revoke again with --block", answer.Doubt)
	case answer.Restricted && answer.Revoked == 0:
		return fmt.Errorf("the user may still be logged in, because %s: revoke as an ACL user that may", answer.Doubt)
	case answer.Doubt != "":
		return fmt.Errorf("the user may still be logged in, because %s: correct the policies with holdfast sessions detect, and revoke again", answer.Doubt)
	case answer.MayRemain:
		fmt.Println("The user may still be logged in.")
	}
	return nil
}

// revocation is the response of the API route sessions/revoke.
type revocation struct {
	MayRemain      bool // the user may still be logged in
	Revoked        int
	Unreadable     *int
	Doubt, Checked string
	NeedsBlock     bool // a block would settle the doubt
	Restricted     bool // the ACL user may not see all sessions

	Applications []string
	caveats
}

func (r revocation) print(id string) {
	fmt.Println("Sessions revoked:", r.Revoked)
	if len(r.Applications) > 1 {
		fmt.Printf("They belonged to several applications, in which this id may be different people: %s.\n", strings.Join(r.Applications, ", "))
	}
	for _, line := range append(r.lines(id), r.Checked) {
		if line != "" {
			fmt.Println(terminalSafe(line))
		}
	}
}
