package resp

import (
	"strings"

	"holdfast/fsm"
)

var shutdownCommands = []localCommand{
	{Command: fsm.Command{Name: "SHUTDOWN", Arity: -1, Flags: adminFlags | fsm.NoMulti | fsm.Loading | fsm.Stale | fsm.AllowBusy,
		Group: "server", Since: "1.0.0",
		Summary: "Stops this node as SIGTERM does: it transfers leadership and drains its clients.",
		Syntax:  "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
		Cost:    "O(1), or O(N) to SAVE a store with N keys"}, run: shutdownCommand, retry: atAgent},
}

type shutdownOptions struct{ save, noSave, force, abort bool }

func parseShutdown(args [][]byte) (o shutdownOptions, err error) {
	for _, arg := range args[1:] {
		switch strings.ToLower(string(arg)) {
		case "save":
			o.save = true
		case "nosave":
			o.noSave = true
		case "now": // accepted, but has no effect: see shutdownCommand
		case "force":
			o.force = true
		case "abort":
			o.abort = true
		default:
			return o, fsm.ErrSyntax
		}
	}
	if o.save && o.noSave || o.abort && len(args) > 2 {
		return o, fsm.ErrSyntax
	}
	return o, nil
}

var (
	errNoShutdown = fsm.NewError("ERR", "No shutdown in progress.")
	errShutdown   = fsm.NewError("ERR", "Errors trying to SHUTDOWN. Check logs.")
)

// shutdownCommand handles SHUTDOWN, and closes the connection without a reply. It takes a snapshot only with the option
// SAVE, because the log has every write. NOW has no effect: in Redis it skips the wait for replicas.
func shutdownCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	o, err := parseShutdown(args)
	switch {
	case err != nil:
		return nil, err
	case o.abort: // a shutdown cannot be aborted, so ABORT always gets Redis's error for having nothing to abort
		return nil, errNoShutdown
	}
	if o.save {
		if err := c.server.role.Save(c.ctx); err != nil {
			c.server.log.Error("snapshot before shutdown failed", "error", err)
			if !o.force {
				return nil, errShutdown
			}
		}
	}
	c.server.log.Info("shutdown requested", "client", c.address())
	c.closeAfterReply()
	c.server.shutdownOnce.Do(func() { close(c.server.shutdownAsked) })
	return nil, nil
}

// ShutdownAsked returns a channel that is closed when a client sends SHUTDOWN. The caller then has to stop the node.
func (s *Server) ShutdownAsked() <-chan struct{} { return s.shutdownAsked }
