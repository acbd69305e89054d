package transfer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
)

// Fetch downloads all keys of the Holdfast node or Redis server at the given URL, and writes them out as an RDB file.
// The file is a consistent snapshot with every write that was acknowledged before the call. Fetch does not validate it:
// see fsm.ReadDump.
//
// The argument secure is the TLS configuration for a rediss:// URL, and timeout limits each wait for data. options are
// extra arguments for REPLCONF, which the server must accept.
func Fetch(ctx context.Context, from string, secure *tls.Config, timeout time.Duration, to io.Writer, options ...string) error {
	u, err := flagvalue.ParseURL(from)
	if err != nil {
		return fmt.Errorf("--from is no URL: %w", err)
	}
	nc, err := keycopy.Dial(ctx, u, secure, timeout)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", u, err)
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	err = fetch(respconn.New(timeoutConn{nc, timeout}), u, to, options)
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("dump from %s: %w", u, err)
	}
	return nil
}

// errEndedEarly replaces io.EOF from the connection, which io.Copy would take for the regular end of the file.
var errEndedEarly = fmt.Errorf("the connection ended too early: %w", io.ErrUnexpectedEOF)

// timeoutConn wraps a connection, and applies a timeout to each read and write.
type timeoutConn struct {
	nc      net.Conn
	timeout time.Duration
}

func (c timeoutConn) Read(p []byte) (int, error) {
	c.nc.SetReadDeadline(time.Now().Add(c.timeout))
	n, err := c.nc.Read(p)
	if errors.Is(err, io.EOF) {
		err = errEndedEarly
	}
	return n, err
}

func (c timeoutConn) Write(p []byte) (int, error) {
	c.nc.SetWriteDeadline(time.Now().Add(c.timeout))
	return c.nc.Write(p)
}

func fetch(c *respconn.Conn, u flagvalue.URL, to io.Writer, options []string) error {
	if u.Password != "" || u.User != "" {
		_, err := ask(c, respconn.Auth(u.User, u.Password)...)
		if refusal, ok := err.(redis.Error); ok {
			return keycopy.LoginError(u, string(refusal))
		}
		if err != nil {
			return keycopy.ExplainHangUp(u, err)
		}
	}
	// Redis before 7.0 refuses rdb-only. That is harmless, because it sends the same file without the option.
	if _, err := ask(c, "REPLCONF", "rdb-only", "1"); err != nil && !keycopy.IsDenied(err) {
		return keycopy.ExplainHangUp(u, err)
	}
	if _, err := ask(c, append([]string{"REPLCONF", "capa", "eof"}, options...)...); err != nil {
		return err
	}
	header, err := ask(c, "SYNC")
	if err != nil {
		return err
	}
	if eofMarker, ok := strings.CutPrefix(header, "$EOF:"); ok && len(eofMarker) > 0 {
		return copyUpTo(to, c, []byte(eofMarker))
	}
	length, err := strconv.ParseInt(strings.TrimPrefix(header, "$"), 10, 64)
	if err != nil || length < 0 {
		return fmt.Errorf("the server sent %q instead of a dump", header)
	}
	_, err = io.CopyN(to, c, length)
	return err
}

// ask sends a command and returns only the first line of the reply, because the reply to SYNC continues with the file.
// An error reply is returned as a redis.Error.
func ask(c *respconn.Conn, words ...string) (string, error) {
	c.AddWords(words...)
	if err := c.Flush(); err != nil {
		return "", err
	}
	line, err := c.Line()
	if err != nil {
		return "", err
	}
	text := strings.TrimRight(string(line), "\r\n")
	if refusal, ok := strings.CutPrefix(text, "-"); ok {
		return "", redis.Error(strings.TrimPrefix(refusal, "ERR "))
	}
	return text, nil
}

// copyUpTo copies a stream that ends with eofMarker, without the marker itself.
func copyUpTo(to io.Writer, from io.Reader, eofMarker []byte) error {
	buf, kept := make([]byte, 256<<10), 0 // kept counts the bytes held back because they may begin the EOF marker
	for {
		n, err := from.Read(buf[kept:])
		if err != nil {
			return err
		}
		kept += n
		if bytes.HasSuffix(buf[:kept], eofMarker) {
			_, err := to.Write(buf[:kept-len(eofMarker)])
			return err
		}
		if sure := kept - len(eofMarker); sure > 0 {
			if _, err := to.Write(buf[:sure]); err != nil {
				return err
			}
			kept = copy(buf, buf[sure:kept])
		}
	}
}
