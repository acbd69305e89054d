package resp

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"holdfast/fsm"
)

const (
	adminFlags   = fsm.Admin | fsm.NoScript
	inspectFlags = fsm.Admin | fsm.Loading | fsm.Stale
)

// serverCommands has the commands about the node that have no file of their own.
var serverCommands = []localCommand{
	{Command: fsm.Command{Name: "BGSAVE", Arity: -1, Flags: adminFlags, Group: "server", Since: "1.0.0",
		Summary: "Writes a snapshot to disk in the background.", Syntax: "[SCHEDULE]", Cost: "O(1)"}, run: bgsaveCommand, retry: sentOnce},
	{Command: fsm.Command{Name: "INFO", Arity: -1, Flags: fsm.Loading | fsm.Stale | fsm.Dangerous, Group: "server", Since: "1.0.0",
		Summary: "Describes the node and the cluster.", Syntax: "[section [section ...]]", Cost: "O(1)"}, run: infoCommand, retry: repeatable},
	{Command: fsm.Command{Name: "LASTSAVE", Arity: 1, Flags: anytimeFlags | fsm.Dangerous, Group: "server", Since: "1.0.0",
		Summary: "Returns when the newest snapshot was written, in Unix seconds.", Cost: "O(1)"}, run: lastSaveCommand, retry: repeatable},
	{Command: fsm.Command{Name: "LOLWUT", Arity: -1, Flags: fsm.ReadOnly | fsm.Fast, Group: "server", Since: "5.0.0",
		Summary: "Shows a picture and the version.", Syntax: "[VERSION version]", Cost: "O(1)"}, run: lolwutCommand, retry: repeatable},
	{Command: fsm.Command{Name: "MODULE", Arity: -2, Group: "server", Since: "4.0.0",
		Summary: "Inspects modules; none can be loaded.", Cost: "See each subcommand"},
		subs: []localCommand{{Command: fsm.Command{Name: "LIST", Arity: 2, Flags: adminFlags, Group: "server", Since: "4.0.0",
			Summary: "Returns an empty array, since Holdfast has no modules.", Cost: "O(1)"}, run: emptyCommand, retry: repeatable}}},
	{Command: fsm.Command{Name: "ROLE", Arity: 1, Flags: fsm.NoScript | anytimeFlags | fsm.Dangerous, Group: "server", Since: "2.8.12",
		Summary: "Returns the role of the node: to clients, every node is a master.", Cost: "O(1)"}, run: roleCommand, retry: repeatable},
	{Command: fsm.Command{Name: "SAVE", Arity: 1, Flags: adminFlags | fsm.NoMulti, Group: "server", Since: "1.0.0",
		Summary: "Writes a snapshot to disk.", Cost: "O(N) for a store with N keys"}, run: saveCommand, retry: sentOnce},
	{Command: fsm.Command{Name: "TIME", Arity: 1, Flags: anytimeFlags, Group: "server", Since: "2.6.0",
		Summary: "Returns the node's clock.", Cost: "O(1)"}, run: timeCommand, retry: repeatable},
	{Command: fsm.Command{Name: "WAIT", Arity: 3, Flags: fsm.NoScript, Group: "generic", Since: "3.0.0",
		Summary: "Waits until other nodes have the writes acknowledged so far.", Syntax: "numreplicas timeout", Cost: "O(1)"}, run: waitCommand, retry: repeatable},
	{Command: fsm.Command{Name: "WAITAOF", Arity: 4, Flags: fsm.NoScript, Group: "generic", Since: "7.2.0",
		Summary: "Waits until the writes acknowledged so far are on the disks of this node and of others.",
		Syntax:  "numlocal numreplicas timeout", Cost: "O(1)"}, run: waitAOFCommand, retry: repeatable},
}

func okCommand(c *conn, args [][]byte) (fsm.Reply, error)    { return fsm.OK, nil }
func emptyCommand(c *conn, args [][]byte) (fsm.Reply, error) { return fsm.EmptyArray, nil }

func timeCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	now := time.Now()
	var b fsm.Builder
	b.Array(2)
	b.BulkString(fmt.Sprint(now.Unix()))
	b.BulkString(fmt.Sprint(now.Nanosecond() / 1000))
	return b.Reply(), nil
}

func waitCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	replicas, ok := fsm.ParseInt(args[1])
	if !ok {
		return nil, fsm.ErrNotInteger
	}
	_, others, err := c.waitForDisks(0, replicas, args[2])
	return fsm.Int(int64(others)), err
}

// waitAOFCommand handles WAITAOF. It waits for the same as WAIT, because a node counts as having a write only when that
// is on its disk.
func waitAOFCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	local, ok := fsm.ParseInt(args[1])
	replicas, replicasOK := fsm.ParseInt(args[2])
	switch {
	case !ok:
		return nil, fsm.ErrNotInteger
	case local < 0 || local > 1:
		return nil, fsm.NewError("ERR", "value is out of range, value must between 0 and 1")
	case !replicasOK:
		return nil, fsm.ErrNotInteger
	case replicas < 0:
		return nil, fsm.ErrNegative
	}
	here, others, err := c.waitForDisks(local, replicas, args[3])
	var b fsm.Builder
	b.Array(2)
	b.Int(int64(here))
	b.Int(int64(others))
	return b.Reply(), err
}

// waitForDisks waits until the acknowledged writes are on enough disks. The parameter here is 1 if this node's disk
// must have them, and the parameter others is the least number of other nodes that must. milliseconds is the client's
// timeout argument, where 0 means no limit. It returns how many disks have the writes, at this node and at the other
// nodes.
func (c *conn) waitForDisks(here, others int64, milliseconds []byte) (onOwn, onOthers int, err error) {
	timeout, err := parseTimeout(milliseconds)
	if err != nil {
		return 0, 0, err
	}
	if c.executing { // inside a transaction, WAIT does not block
		here, others = 0, 0
	}
	ctx := c.waits.begin(forEver)
	defer c.waits.end(forEver)
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	c.server.waiting.Add(1)
	defer c.server.waiting.Add(-1)
	return c.server.node.Wait(ctx, int(here), int(others))
}

var errSaving = fsm.NewError("ERR", "Background save already in progress")

// beginSave sets s.saving, unless a snapshot is being written already.
func (s *Server) beginSave() error {
	if s.store.Status().Saving {
		return errSaving
	}
	if first := s.saving.CompareAndSwap(false, true); !first {
		return errSaving
	}
	return nil
}

func saveCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if err := c.server.beginSave(); err != nil {
		return nil, err
	}
	defer c.server.saving.Store(false)
	if err := c.server.node.Save(c.ctx); err != nil {
		return nil, err
	}
	return fsm.OK, nil
}

// bgsaveCommand handles BGSAVE by starting a snapshot in the background. Shutdown waits until that snapshot is
// finished.
func bgsaveCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "schedule") {
		return nil, fsm.ErrSyntax
	}
	s := c.server
	if err := s.beginSave(); err != nil {
		return nil, err
	}
	s.wg.Go(func() {
		defer s.saving.Store(false)
		if err := s.node.Save(s.background); err != nil {
			s.log.Error("background save", "error", err)
		}
	})
	return fsm.Status("Background saving started"), nil
}

func lastSaveCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	return fsm.Int(c.server.lastSave(c.server.store.Status())), nil
}

// lastSave returns when the newest snapshot was written, in Unix seconds. If there is none,
// it returns when the node started, as Redis does.
func (s *Server) lastSave(status Status) int64 {
	if status.LastSave.IsZero() {
		return s.started.Unix()
	}
	return status.LastSave.Unix()
}

// lolwutCommand draws a holdfast: the part of seaweed that holds on to the rock.
func lolwutCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args) > 2 && strings.EqualFold(string(args[1]), "version") {
		if _, ok := fsm.ParseInt(args[2]); !ok {
			return nil, fsm.ErrNotInteger
		}
	}
	var picture strings.Builder
	const width, height = 40, 12
	for y := range height {
		line := []byte(strings.Repeat(" ", width))
		for stem := range 5 {
			x := float64(4+8*stem) + 2.5*math.Sin(float64(y)/1.7+float64(stem)*1.3)
			line[int(x)] = "()"[(y+stem)%2]
		}
		if y == height-1 {
			line = []byte(strings.Repeat("/^\\_", width/4))
		}
		picture.WriteString(strings.TrimRight(string(line), " ") + "\n")
	}
	picture.WriteString("\nHoldfast. Redis ver. " + redisVersion + "\n")
	return verbatim(picture.String()), nil
}
