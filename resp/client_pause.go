package resp

import (
	"context"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/fsm"
)

// pause is the state of CLIENT PAUSE. Commands wait until the pause ends.
type pause struct {
	scriptWrites func(args [][]byte) bool // reports whether a script call may write: see Node.ScriptWrites

	on           atomic.Bool // a pause is in effect; every command checks this before it takes mu
	mu           sync.Mutex
	active       chan struct{} // closed when the pause ends; nil if there is none
	began, until time.Time
	all          bool // the pause holds back all commands, and not only writes
	timer        *time.Timer

	waiting atomic.Int64 // number of clients that wait for the pause to end
}

// start begins a pause. If there is one already, start can only extend it: to a later end,
// or from writes to all commands.
func (p *pause) start(d time.Duration, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	until := time.Now().Add(d)
	if p.active == nil {
		active := make(chan struct{})
		p.active = active
		p.began, p.until, p.all = time.Now(), until, all
		p.on.Store(true)
		p.timer = time.AfterFunc(d, func() { p.expire(active) })
		return
	}
	p.all = p.all || all
	if until.After(p.until) {
		p.until = until
		p.timer.Reset(d)
	}
}

// expire is the callback of a pause's timer; the parameter active is that pause's channel. It ends the pause, unless
// the pause has already ended or been extended.
func (p *pause) expire(active chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.active == active && !time.Now().Before(p.until) {
		p.end()
	}
}

// stop ends the pause at once.
func (p *pause) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.active != nil {
		p.timer.Stop()
		p.end()
	}
}

func (p *pause) end() {
	p.on.Store(false)
	close(p.active)
	p.active = nil
}

// longPause is the time from which a pause counts as an outage. A health check waits as long for its test write.
const longPause = 2 * time.Second

// IsPausedLong reports whether CLIENT PAUSE holds back this server's clients, and has done so for seconds.
func (s *Server) IsPausedLong() bool {
	s.pause.mu.Lock()
	defer s.pause.mu.Unlock()
	return s.pause.active != nil && time.Since(s.pause.began) >= longPause
}

// wait blocks until the pause lets a write or a read run. It returns false if ctx ends first.
func (p *pause) wait(ctx context.Context, write bool) bool {
	for p.on.Load() {
		p.mu.Lock()
		active := p.active
		if active != nil && !p.all && !write {
			active = nil
		}
		p.mu.Unlock()
		if active == nil {
			return true
		}
		p.waiting.Add(1)
		select {
		case <-active:
		case <-ctx.Done():
		}
		p.waiting.Add(-1)
		if ctx.Err() != nil {
			return false
		}
	}
	return true
}

// countsAsWrite reports whether a command line waits during CLIENT PAUSE WRITE. As in Redis, SCRIPT and scripts with the flag
// no-writes do not, though they go through the log.
func (p *pause) countsAsWrite(r *row, args [][]byte) bool {
	switch {
	case r.run != nil:
		return r.Flags&(fsm.Write|fsm.MayReplicate) != 0
	case r.Container == "SCRIPT" || !r.Writes(args):
		return false
	case r.Group == "scripting" && r.Container == "":
		return p.scriptWrites(args)
	}
	return true
}

// waitForAll blocks until the pause lets all of the given commands run. It returns false if ctx ends first.
func (p *pause) waitForAll(ctx context.Context, rows []*row, calls []fsm.Call) bool {
	if !p.on.Load() {
		return true
	}
	write := false
	for i, r := range rows {
		write = write || p.countsAsWrite(r, calls[i].Args)
	}
	return p.wait(ctx, write)
}

// waitForPauseOf blocks until CLIENT PAUSE lets a command run, and returns false if the connection ends first. For
// EXEC, the queued commands decide.
func (c *conn) waitForPauseOf(r *row, args [][]byte) bool {
	if r.full == "exec" && c.multi != nil && !c.multi.aborted {
		return c.server.pause.waitForAll(c.ctx, c.multi.rows, c.multi.calls)
	}
	return c.server.pause.waitForAll(c.ctx, []*row{r}, []fsm.Call{c.callOf(args)})
}

// clientPause handles CLIENT PAUSE, which holds back the commands of this server's clients. Other nodes are not
// affected.
func clientPause(c *conn, args [][]byte) (fsm.Reply, error) {
	all := true
	if len(args) > 4 {
		return nil, fsm.ErrSubcommandSyntax("CLIENT", args[1])
	}
	if len(args) == 4 {
		switch strings.ToLower(string(args[3])) {
		case "write":
			all = false
		case "all":
		default:
			return nil, fsm.NewError("ERR", "CLIENT PAUSE mode must be WRITE or ALL")
		}
	}
	timeout, err := parseTimeout(args[2])
	if err != nil {
		return nil, err
	}
	c.server.pause.start(timeout, all)
	return fsm.OK, nil
}

func clientUnpause(c *conn, args [][]byte) (fsm.Reply, error) {
	c.server.pause.stop()
	return fsm.OK, nil
}

// parseTimeout parses a command's timeout argument, a non-negative number of milliseconds.
func parseTimeout(arg []byte) (time.Duration, error) {
	ms, ok := fsm.ParseInt(arg)
	switch {
	case !ok || ms > math.MaxInt64/int64(time.Millisecond):
		return 0, fsm.NewError("ERR", "timeout is not an integer or out of range")
	case ms < 0:
		return 0, fsm.NewError("ERR", "timeout is negative")
	}
	return time.Duration(ms) * time.Millisecond, nil
}
