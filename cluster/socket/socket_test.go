package socket

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// pair returns the two ends of a connection.
func pair(t *testing.T, dial func(string, time.Duration) (net.Conn, error), listen func(string) (net.Listener, error)) (a, b net.Conn) {
	l, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = dial(l.Addr().String(), time.Second); err != nil {
		t.Fatal(err)
	}
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// Both directions carry more than fits into the socket, at the same time.
func TestTransfer(t *testing.T) {
	a, b := pair(t, Dial, Listen)
	sent := make([]byte, 20<<20)
	rand.Read(sent)
	failed := make(chan error, 2)
	for _, c := range []net.Conn{a, b} {
		go func() {
			n, err := c.Write(sent)
			if err == nil && n != len(sent) {
				err = io.ErrShortWrite
			}
			failed <- err
		}()
	}
	for _, c := range []net.Conn{a, b} {
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("received something else, or %v", err)
		}
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
}

// Errors are those of package net, word for word but for the ports.
func TestErrors(t *testing.T) {
	tests := map[string]func(a, b net.Conn) (int, error){
		"end": func(a, b net.Conn) (int, error) {
			b.Close()
			return a.Read(make([]byte, 1))
		},
		"read after close": func(a, b net.Conn) (int, error) {
			a.Close()
			return a.Read(make([]byte, 1))
		},
		"write after close": func(a, b net.Conn) (int, error) {
			a.Close()
			return a.Write(make([]byte, 1))
		},
		"close during a read": func(a, b net.Conn) (int, error) {
			time.AfterFunc(10*time.Millisecond, func() { a.Close() }) // wall time: a close before the read gives the same error
			return a.Read(make([]byte, 1))
		},
		"reset": func(a, b net.Conn) (int, error) {
			b.(interface{ SetLinger(int) error }).SetLinger(0)
			b.Close()
			return a.Read(make([]byte, 1))
		},
		"write after a reset": func(a, b net.Conn) (int, error) {
			b.(interface{ SetLinger(int) error }).SetLinger(0)
			b.Close()
			a.Read(make([]byte, 1))
			return a.Write(make([]byte, 1))
		},
		"read deadline": func(a, b net.Conn) (int, error) {
			a.SetReadDeadline(time.Now().Add(10 * time.Millisecond)) // wall time: the deadline is meant to pass
			return a.Read(make([]byte, 1))
		},
		"write deadline": func(a, b net.Conn) (int, error) {
			data := make([]byte, 50<<20)
			go func() { // nobody reads more than this
				b.Read(make([]byte, 1))
				a.SetWriteDeadline(time.Now())
			}()
			n, err := a.Write(data)
			return min(n, 1), err
		},
		"nothing": func(a, b net.Conn) (int, error) { return a.Read(nil) },
	}
	plainDial := func(address string, timeout time.Duration) (net.Conn, error) {
		return net.DialTimeout("tcp", address, timeout)
	}
	plainListen := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	text := func(err error, c net.Conn) string {
		if err == nil {
			return ""
		}
		return strings.NewReplacer(c.LocalAddr().String(), "A", c.RemoteAddr().String(), "B").Replace(err.Error())
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			a, b := pair(t, plainDial, plainListen)
			wantN, want := test(a, b)
			ours, b := pair(t, Dial, Listen)
			n, err := test(ours, b)
			if n != wantN || text(err, ours) != text(want, a) {
				t.Errorf("%d, %q, want %d, %q", n, text(err, ours), wantN, text(want, a))
			}
			timeout := func(err error) bool { e, ok := err.(net.Error); return ok && e.Timeout() }
			if timeout(err) != timeout(want) || errors.Is(err, net.ErrClosed) != errors.Is(want, net.ErrClosed) || (err == io.EOF) != (want == io.EOF) {
				t.Errorf("%#v, want %#v", err, want)
			}
		})
	}
}

func BenchmarkEcho(b *testing.B) {
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	go func() {
		c, _ := l.Accept()
		io.Copy(struct{ io.Writer }{c}, struct{ io.Reader }{c})
	}()
	c, err := Dial(l.Addr().String(), time.Second)
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	b.ReportAllocs()
	data := make([]byte, 300)
	for b.Loop() {
		c.Write(data)
		io.ReadFull(c, data)
	}
}

// TryWrite returns when the other side does not read, and says how far it came.
func TestTryWrite(t *testing.T) {
	standard := func(address string, timeout time.Duration) (net.Conn, error) {
		return net.DialTimeout("tcp", address, timeout)
	}
	sent := make([]byte, 40<<20)
	rand.Read(sent)
	for _, dial := range []func(string, time.Duration) (net.Conn, error){Dial, standard} {
		a, b := pair(t, dial, Listen)
		n, err := TryWrite(a, sent)
		if err != nil || n == len(sent) {
			t.Fatalf("%T: wrote %d bytes, %v", a, n, err)
		}
		go func() {
			a.Write(sent[n:])
			a.Close()
		}()
		if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%T: got %d bytes that differ, %v", a, len(got), err)
		}
		if _, err := TryWrite(a, sent); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%T, closed: %v", a, err)
		}
	}
}
