package resp

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"holdfast/fsm"
	"holdfast/internal/audit"
	"holdfast/internal/ctxtime"
)

// A large revoke continues as a job, whatever becomes of its client or agent. If the connection that has started it does
// not see its end, the node asks for the result itself, and writes the line then.

// followedJobs has the ids of the latest jobs whose lines this node has written or will write.
type followedJobs struct {
	mu  sync.Mutex
	ids []int64
}

// maxFollowedJobs is as many as can be running, and as many again as the keyspace retains results.
const maxFollowedJobs = 2048

// add reports whether the job is new to this node.
func (f *followedJobs) add(id int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.ids, id) {
		return false
	}
	f.ids = append(f.ids[max(0, len(f.ids)+1-maxFollowedJobs):], id)
	return true
}

var errJobUnseen = fsm.NewError("UNCERTAIN", "the revoke had begun, and this node stopped before it saw the end")

// auditJob records a revoke when the job that poll asks for has ended.
func (s *Server) auditJob(a action, poll [][]byte) {
	id, _ := fsm.ParseInt(poll[3])
	if !s.followedJobs.add(id) {
		return
	}
	a.call = serverCall(cloneArgs(a.call.Args)) // the connection reuses the memory of its call
	a.notes = append(a.notes, slog.Int64("job", id))
	poll = cloneArgs(poll)
	s.wg.Go(func() {
		ctx, cancel := withGrace(s.draining)
		defer cancel()
		a.reply = s.resultOfJob(ctx, poll)
		s.record(a)
	})
}

func (s *Server) resultOfJob(ctx context.Context, poll [][]byte) fsm.Reply {
	for ctxtime.Sleep(ctx, jobPollInterval) {
		replies, err := s.store.Write(ctx, []fsm.Request{requestOf(serverCall(poll))}, s.cfg.GroupBytes)
		if err != nil {
			continue
		}
		if replies[0].IsError() { // the question has failed, and not the revoke
			return errorReply(fsm.NewError(audit.Uncertain, "the revoke had begun, and its result is no longer known"))
		}
		if again, final := fsm.PollJob(poll, replies[0]); again == nil {
			return final
		}
	}
	return errorReply(errJobUnseen)
}

// auditPolledJob records the result for which an agent has asked, if it began the revoke at another node. That node may have
// died before the end.
func (s *Server) auditPolledJob(a action, id int64) {
	again, final := fsm.PollJob(a.call.Args, a.reply)
	if a.reply.IsError() || again != nil || !s.followedJobs.add(id) {
		return
	}
	a.call.Args, a.reply = slices.Concat(a.call.Args[:2], lineOf("JOB", "0")), final
	a.notes = []slog.Attr{slog.Int64("job", id), slog.Bool("resent", true)}
	s.record(a)
}

// polledJob returns the job whose result a revoke asks for, or 0 if the command is no such question: see fsm.PollJob.
func polledJob(args [][]byte) int64 {
	if len(args) != 4 || string(args[2]) != "JOB" {
		return 0
	}
	id, _ := fsm.ParseInt(args[3])
	return id
}

func cloneArgs(args [][]byte) [][]byte {
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = slices.Clone(arg)
	}
	return own
}

// outcomeGrace is how long a node still waits for the outcome of an audited command once its connection has ended, or the
// node has begun to stop.
const outcomeGrace = time.Second

// withGrace returns a context that ends outcomeGrace after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(outcomeGrace, cancel) })
	return later, func() {
		stop()
		cancel()
	}
}
