package migrate

import (
	"context"
	"slices"
	"testing"

	"holdfast/cluster/respconn"
	"holdfast/cluster/status"
	"holdfast/fsm"
	"holdfast/resp"
)

// staleSounding is a cluster that answers everything with the text of fsm.ErrStale, and states an outcome for each request.
type staleSounding struct {
	resp.Upstream
	outcomes fsm.Fates
}

func (staleSounding) UserName() string { return "default" }

func (c staleSounding) Read(_ context.Context, calls []fsm.Call, _ int) ([]fsm.Reply, error) {
	c.outcomes.Tell(calls)
	return slices.Repeat([]fsm.Reply{fsm.ErrorReply(fsm.ErrStale)}, len(calls)), nil
}

func (c staleSounding) Write(ctx context.Context, group []fsm.Request, limit int) ([]fsm.Reply, error) {
	return c.Read(ctx, []fsm.Call{group[0].AsRead(), group[1].AsRead()}, limit)
}

// The relay leaves a request to be sent again if the cluster has refused it, and not if a script has only answered so.
func TestRelayGoesByOutcome(t *testing.T) {
	r := &Relay{}
	r.known.Store(&status.Migration{Phase: status.Switched})
	for second, want := range map[fsm.Fate]int{fsm.FateAnswered: 2, fsm.FateStale: 1, fsm.FateUnstated: 1} {
		u := r.Wrap(staleSounding{outcomes: fsm.Fates{fsm.FateAnswered, second}})
		calls := slices.Repeat([]fsm.Call{{Args: respconn.Args("FCALL_RO", "f", "0")}}, 2)
		written, _ := u.Write(t.Context(), requestsOf(calls), 1000)
		outcomes := fsm.AskFates(calls)
		read, _ := u.Read(t.Context(), calls, 1000)
		if len(written) != want || len(read) != want || outcomes[0] != fsm.FateAnswered {
			t.Errorf("outcome %d: %d writes and %d reads are answered, want %d; the caller hears %v", second, len(written), len(read), want, outcomes)
		}
	}
}
