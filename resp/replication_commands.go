package resp

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"holdfast/fsm"
)

// replicationCommands are the commands with which a Redis replica gets an RDB file from its master, followed by every
// write. Holdfast sends only the file, and then closes the connection. The file is for redis-cli --rdb, holdfast backup
// and tools that copy keys; the nodes themselves replicate with Raft.
var replicationCommands = []localCommand{
	{Command: fsm.Command{Name: "PSYNC", Arity: -3, Flags: adminFlags | fsm.NoMulti, Group: "server", Since: "2.8.0",
		Summary: "Sends the log position, then all keys as an RDB file.", Syntax: "replicationid offset",
		Cost: "O(N) for a store with N keys"}, run: psyncCommand, retry: atAgent},
	{Command: fsm.Command{Name: "REPLCONF", Arity: -1, Flags: adminFlags | fsm.Loading | fsm.Stale | fsm.AllowBusy,
		Group: "server", Since: "3.0.0",
		Summary: "Sets options for the SYNC or PSYNC that follows.", Syntax: "[option value [option value ...]]",
		Cost: "O(1)"}, run: replconfCommand, retry: atAgent},
	{Command: fsm.Command{Name: "SYNC", Arity: 1, Flags: adminFlags | fsm.NoMulti, Group: "server", Since: "1.0.0",
		Summary: "Sends all keys as an RDB file.", Cost: "O(N) for a store with N keys"}, run: syncCommand, retry: atAgent},
}

// maxDumps limits how many RDB files are sent at a time, because each keeps an old state of the keyspace in memory.
const maxDumps = 4

var (
	errDumps             = fsm.NewError("ERR", fmt.Sprintf("%d dumps are already in progress: try again later", maxDumps))
	errReplica           = fsm.NewError("ERR", "nodes replicate with Raft and accept no Redis replicas; REPLCONF rdb-only 1 requests a dump")
	errFullBackupAtAgent = fsm.NewError("ERR", "an agent does not relay a full backup: connect to a node")
	errDumping           = fsm.NewError("ERR", "a subscribed connection cannot request a dump")
)

// replconf has the options that a client has set with REPLCONF.
type replconf struct {
	replica bool // listening-port or ip-address: the client is a Redis replica
	rdbOnly bool // rdb-only 1: the client wants the file without later writes
	eofMark bool // capa eof: the file may end with an EOF marker instead of beginning with its length
	full    bool // full-backup 1: see fsm.Snapshot.WriteBackup; such a file always ends with an EOF marker
}

func replconfCommand(c *conn, args [][]byte) (fsm.Reply, error) {
	if len(args)%2 == 0 {
		return nil, fsm.ErrSyntax
	}
	for i := 1; i < len(args); i += 2 {
		switch option, value := strings.ToLower(string(args[i])), string(args[i+1]); option {
		case "rdb-only":
			if value != "0" && value != "1" {
				return nil, fsm.ErrNotInteger
			}
			c.replconf.rdbOnly = value == "1"
		case "full-backup":
			if value != "0" && value != "1" {
				return nil, fsm.ErrNotInteger
			}
			c.replconf.full = value == "1"
		case "capa":
			c.replconf.eofMark = c.replconf.eofMark || strings.EqualFold(value, "eof")
		case "listening-port", "ip-address":
			c.replconf.replica = true
		default:
			return nil, fsm.NewError("ERR", "Unrecognized REPLCONF option: "+string(args[i]))
		}
	}
	return fsm.OK, nil
}

func syncCommand(c *conn, _ [][]byte) (fsm.Reply, error) { return nil, c.sendKeys(false) }

func psyncCommand(c *conn, _ [][]byte) (fsm.Reply, error) { return nil, c.sendKeys(true) }

// sendKeys answers SYNC, or PSYNC if position is set. It returns an error only if it has sent nothing.
func (c *conn) sendKeys(position bool) error {
	switch {
	case c.replconf.replica && !c.replconf.rdbOnly:
		return errReplica
	case c.subs.sub != nil:
		return errDumping
	}
	return c.server.role.dump(c, position)
}

// dump sends a snapshot of this node's keyspace as an RDB file, and has the connection closed afterwards.
func (r *nodeRole) dump(c *conn, position bool) error {
	if err := c.checkFullBackup(); err != nil {
		return err
	}
	dumps := c.server.dumps.Add(1)
	defer c.server.dumps.Add(-1)
	if dumps > maxDumps {
		return errDumps
	}
	snapshot, err := r.Snapshot(c.ctx)
	if err != nil {
		return err
	}
	defer snapshot.Release()
	if err := c.out.flush(); err != nil {
		return nil // earlier replies could not be written, so the connection is closing and needs no error reply
	}
	c.closeAfterReply()
	c.auditDump(position)
	begun := time.Now()
	n, err := c.sendDump(snapshot, position)
	if err != nil {
		c.abort()
	} else {
		c.server.lastDump.Store(&Dump{At: begun, Bytes: n, User: c.login.user.Name})
	}
	c.server.log.Info("dump sent", "client", c.nc.RemoteAddr().String(), "full", c.replconf.full, "index", snapshot.Index(),
		"bytes", n, "duration", time.Since(begun), "error", err)
	return nil
}

// checkFullBackup returns an error if the client asks for a full backup but may not run ACL LIST and CONFIG GET,
// because such a backup has the users and settings.
func (c *conn) checkFullBackup() error {
	if !c.replconf.full {
		return nil
	}
	for _, line := range []string{"acl list", "config get *"} {
		args := bytes.Fields([]byte(line))
		if err := c.checkACL(c.server.table.byFullName(bytes.Join(args[:2], []byte("|"))), args); err != nil {
			return fsm.NewError("NOPERM", "a full backup needs an administrator's rights: "+err.Error())
		}
	}
	return nil
}

// dump passes on what a node answers to SYNC or PSYNC.
func (*agentRole) dump(c *conn, position bool) error {
	if c.replconf.full {
		return errFullBackupAtAgent
	}
	dump, err := c.login.upstream().Dump(c.waits.begin(forReply), position, c.replconf.eofMark)
	c.waits.end(forReply)
	if err != nil {
		return err
	}
	defer dump.Close()
	if err := c.out.flush(); err != nil {
		return nil // earlier replies could not be written, so the connection is closing and needs no error reply
	}
	c.closeAfterReply()
	if _, err := io.Copy(dumpWriter{c.socket}, dump); err != nil {
		c.abort()
	}
	return nil
}

// sendDump sends a snapshot as an RDB file, either after its length or between two equal EOF markers:
//
//	[+FULLRESYNC id position] | $length | file
//	[+FULLRESYNC id position] | $EOF:marker | file | marker
func (c *conn) sendDump(snapshot *fsm.Snapshot, position bool) (int64, error) {
	var header, mark []byte
	if position {
		header = redcon.AppendString(header, fmt.Sprintf("FULLRESYNC %s %d", nodeHash(c.server.store.Status().ClusterID), snapshot.Index()))
	}
	if c.replconf.eofMark || c.replconf.full {
		mark = []byte(randomHex(20))
		header = fmt.Appendf(header, "$EOF:%s\r\n", mark)
	} else {
		length, err := snapshot.WriteKeys(io.Discard) // encode the RDB file once only to measure its length, which must be sent first
		if err != nil {
			return 0, err
		}
		header = fmt.Appendf(header, "$%d\r\n", length) // the RDB file is sent like a bulk string, except that no line end follows it
	}
	if err := c.write(header); err != nil {
		return 0, err
	}
	write := snapshot.WriteKeys
	if c.replconf.full {
		write = snapshot.WriteBackup
	}
	n, err := write(dumpWriter{c.socket})
	if err != nil {
		return n, err
	}
	return n, c.write(mark)
}

// dumpWriter writes to a client, with the deadlines of socket.write.
type dumpWriter struct{ sock *socket }

func (w dumpWriter) Write(p []byte) (int, error) {
	if err := w.sock.write(p); err != nil {
		return 0, err
	}
	return len(p), nil
}
