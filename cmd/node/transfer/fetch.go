package transfer

import (
	"bufio"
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

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/typed"
)

// Fetch writes all keys of a node, or of a Redis server, as an RDB file. The file is a consistent
// snapshot with every write that was acknowledged before the call. If the URL begins with rediss://,
// Fetch connects with TLS, as secure says. It gives up when nothing arrives for the time patience, or
// when ctx ends. It does not check the file: see fsm.ReadDump. options are further arguments of
// REPLCONF, which the server must accept.
func Fetch(ctx context.Context, from string, secure *tls.Config, patience time.Duration, to io.Writer, options ...string) error {
	u, err := typed.ParseURL(from)
	if err != nil {
		return fmt.Errorf("--from is no URL: %w", err)
	}
	nc, err := keycopy.Dial(ctx, u, secure)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", u, err)
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	f := fetcher{nc, patience, nil}
	f.in = bufio.NewReaderSize(f, 256<<10)
	err = f.fetch(u, to, options)
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("dump from %s: %w", u, err)
	}
	return nil
}

type fetcher struct {
	nc       net.Conn
	patience time.Duration
	in       *bufio.Reader
}

// Read reads from the connection, with patience as the timeout.
func (f fetcher) Read(p []byte) (int, error) {
	f.nc.SetReadDeadline(time.Now().Add(f.patience))
	n, err := f.nc.Read(p)
	if errors.Is(err, io.EOF) {
		err = errors.New("the connection ended too early")
	}
	return n, err
}

func (f fetcher) fetch(u typed.URL, to io.Writer, options []string) error {
	if u.Password != "" || u.User != "" {
		auth := []string{"AUTH", u.Password}
		if u.User != "" {
			auth = []string{"AUTH", u.User, u.Password}
		}
		if err := f.ask(auth...); err != nil {
			return err
		}
	}
	// Redis before 7.0 does not know rdb-only, and sends the same file without it.
	var refusal refusedError
	if err := f.ask("REPLCONF", "rdb-only", "1"); err != nil && !errors.As(err, &refusal) {
		return err
	}
	if err := f.ask(append([]string{"REPLCONF", "capa", "eof"}, options...)...); err != nil {
		return err
	}
	if err := f.send("SYNC"); err != nil {
		return err
	}
	header, err := f.line()
	if err != nil {
		return err
	}
	if mark, ok := strings.CutPrefix(header, "$EOF:"); ok && len(mark) > 0 {
		return copyUpTo(to, f.in, []byte(mark))
	}
	length, err := strconv.ParseInt(strings.TrimPrefix(header, "$"), 10, 64)
	if err != nil || length < 0 {
		return fmt.Errorf("no file, but %q", header)
	}
	_, err = io.CopyN(to, f.in, length)
	return err
}

// refusedError is an error reply.
type refusedError string

func (e refusedError) Error() string { return string(e) }

func (f fetcher) ask(words ...string) error {
	if err := f.send(words...); err != nil {
		return err
	}
	_, err := f.line()
	return err
}

func (f fetcher) send(words ...string) error {
	command := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(word), word)
	}
	f.nc.SetWriteDeadline(time.Now().Add(f.patience))
	_, err := f.nc.Write(command)
	return err
}

// line reads a reply of one line. It ignores empty lines, which Redis sends while it prepares the
// file.
func (f fetcher) line() (string, error) {
	for {
		text, err := f.in.ReadString('\n')
		if err != nil {
			return "", err
		}
		text = strings.TrimRight(text, "\r\n")
		if refusal, ok := strings.CutPrefix(text, "-"); ok {
			return "", refusedError(strings.TrimPrefix(refusal, "ERR "))
		}
		if text != "" {
			return text, nil
		}
	}
}

// copyUpTo copies everything before the mark, which is the last thing in the stream.
func copyUpTo(to io.Writer, from io.Reader, mark []byte) error {
	buf, kept := make([]byte, 256<<10), 0 // kept bytes may belong to the mark
	for {
		n, err := from.Read(buf[kept:])
		if err != nil {
			return err
		}
		kept += n
		if bytes.HasSuffix(buf[:kept], mark) {
			_, err := to.Write(buf[:kept-len(mark)])
			return err
		}
		if sure := kept - len(mark); sure > 0 {
			if _, err := to.Write(buf[:sure]); err != nil {
				return err
			}
			kept = copy(buf, buf[sure:kept])
		}
	}
}
