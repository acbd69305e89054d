package agent

import (
	"bytes"
	"context"
	"io"
	"time"
)

// dumpSilence is how long a dump may stall. A node first measures a file that does not end with a mark, and sends nothing meanwhile.
const dumpSilence = 10 * time.Minute

// Dump returns what a node answers to SYNC, or to PSYNC if position is set.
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
	c.socket.Expect(dumpSilence)
	return &dump{c: c}, nil
}

// dump reads the answer to SYNC. A node closes the connection after a file, but not after an error reply, so that ends with its line.
type dump struct {
	c     *conn
	first byte // of the answer, behind any signs of life; 0 until it has come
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
