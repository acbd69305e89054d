package agent

import (
	"bytes"
	"context"
	"io"
	"time"
)

// dumpIdleTimeout is how long a node may be silent while it answers SYNC with an RDB file. Unless the file is to end
// with an EOF marker, the node first computes the file's length, and sends nothing meanwhile.
const dumpIdleTimeout = 10 * time.Minute

// Dump sends SYNC to a node, and streams the raw answer, which holds an RDB file. If the parameter position is true, it
// sends PSYNC instead, whose answer also names the file's log index. With eofMark, the file ends with a marker instead
// of beginning with its length.
func (u *User) Dump(ctx context.Context, position, eofMark bool) (io.ReadCloser, error) {
	c, err := u.connectWithin(ctx, u.agent.config.Timeout)
	if err != nil {
		return nil, err
	}
	options, sync := []string{"REPLCONF", "rdb-only", "1"}, []string{"SYNC"}
	if eofMark {
		options = append(options, "capa", "eof")
	}
	if position {
		sync = []string{"PSYNC", "?", "-1"}
	}
	_, err = c.do(options...)
	if err == nil {
		c.resp.AddWords(sync...)
		err = c.flush()
	}
	if err != nil {
		u.drop(c, err)
		return nil, err
	}
	c.socket.SetIdleTimeout(dumpIdleTimeout)
	return &dump{c: c}, nil
}

// dump reads the answer to SYNC. A node closes the connection after a file but not after an error reply, so dump
// reports io.EOF at the end of an error's line.
type dump struct {
	c     *conn
	first byte // first byte of the answer after any keepalive newlines; 0 until it has arrived
}

func (d *dump) Read(p []byte) (int, error) {
	n, err := d.c.resp.Read(p)
	answer := p[:n]
	if d.first == 0 {
		answer = bytes.TrimLeft(answer, "\n")
		if len(answer) > 0 {
			d.first = answer[0]
		}
	}
	if d.first == '-' && bytes.HasSuffix(answer, []byte("\n")) {
		return n, io.EOF
	}
	return n, err
}

func (d *dump) Close() error {
	d.c.Close()
	return nil
}
