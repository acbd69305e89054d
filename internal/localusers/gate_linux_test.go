package localusers

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	other "holdfast/test/kit/account"
	"holdfast/test/kit/wait"
)

const namedID, strangerID, groupID = 61001, 61002, 61003

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openGate(t *testing.T, entries ...string) *Gate {
	g, err := Open(entries)
	must(t, err)
	if g.Blind() != nil {
		t.Skip("this system cannot tell accounts apart:", g.Blind())
	}
	g.Advice = func(entry string) string { return "add " + entry }
	return g
}

func listen(t *testing.T, network, address string) net.Listener {
	l, err := net.Listen(network, address)
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

// connect returns both ends of a connection that an account makes to a listener.
func connect(t *testing.T, a other.Account, dialer net.Dialer, l net.Listener, address string) (client, server net.Conn) {
	must(t, other.Run(a, func() (err error) {
		client, err = dialer.Dial(l.Addr().Network(), address)
		return err
	}))
	server, err := l.Accept()
	must(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func TestGate(t *testing.T) {
	other.SkipUnlessRoot(t)
	g := openGate(t, fmt.Sprint(namedID), fmt.Sprint("@", groupID))
	bound := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { unix.BindToDevice(int(fd), "lo") })
	}}
	for _, test := range []struct {
		name, network, listen, dial string
		dialer                      net.Dialer
	}{
		{name: "IPv4", network: "tcp", listen: "127.0.0.1:0", dial: "127.0.0.1"},
		{name: "IPv6", network: "tcp", listen: "[::1]:0", dial: "::1"},
		{name: "another loopback address", network: "tcp", listen: "127.0.0.2:0", dial: "127.0.0.2"},
		{name: "IPv4 at a listener of both families", network: "tcp", listen: ":0", dial: "127.0.0.1"},
		{name: "bound to the device", network: "tcp", listen: "127.0.0.1:0", dial: "127.0.0.1", dialer: bound},
		{name: "Unix", network: "unix", listen: fmt.Sprint("@holdfast-gate-", os.Getpid())},
	} {
		t.Run(test.name, func(t *testing.T) {
			l, err := net.Listen(test.network, test.listen)
			if err != nil && test.name == "IPv6" {
				t.Skip(err)
			}
			must(t, err)
			defer l.Close()
			address := test.listen
			if _, port, err := net.SplitHostPort(l.Addr().String()); err == nil {
				address = net.JoinHostPort(test.dial, port)
			}
			check := func(a other.Account) error {
				_, server := connect(t, a, test.dialer, l, address)
				return g.Check(t.Context(), PeerOf(server))
			}
			must(t, check(other.ID(0)))
			must(t, check(other.ID(namedID)))
			if err := check(other.ID(strangerID)); err == nil || !strings.HasSuffix(err.Error(), "add 61002") {
				t.Errorf("a stranger gets %v, want the advice", err)
			}
			groups := []uint32{39: groupID} // more than the first buffer holds
			if err := check(other.Account{ID: strangerID, Groups: groups}); (err == nil) != (test.network == "unix") {
				t.Errorf("a process with the group gets %v, but only a Unix socket shows its groups", err)
			}
		})
	}
}

// The kernel reports a closed socket as root's.
func TestClosedClientIsNotRoot(t *testing.T) {
	other.SkipUnlessRoot(t)
	g, l := openGate(t), listen(t, "tcp", "127.0.0.1:0")
	client, server := connect(t, other.ID(strangerID), net.Dialer{}, l, l.Addr().String())
	client.Close()
	wait.Until(t, "the kernel to forget the owner", func() bool {
		if g.Knows(PeerOf(server)) {
			t.Fatal("a stranger that has closed its socket is admitted")
		}
		_, err := g.kernel.owner(server)
		return err == errClosed
	})
}

func TestHalfClosedClientKeepsItsAccount(t *testing.T) {
	g, l := openGate(t), listen(t, "tcp", "127.0.0.1:0")
	client, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	defer client.Close()
	must(t, client.(*net.TCPConn).CloseWrite())
	server, err := l.Accept()
	must(t, err)
	defer server.Close()
	server.Read(make([]byte, 1)) // until the end of the input
	must(t, g.Check(t.Context(), PeerOf(server)))
}

// After a stranger's reset, root may get the same port before the server has looked the stranger up.
func TestReusedPortLendsNoAccount(t *testing.T) {
	other.SkipUnlessRoot(t)
	g, l := openGate(t), listen(t, "tcp", "127.0.0.1:0")
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)}} // no other test takes its ports
	client, server := connect(t, other.ID(strangerID), from, l, l.Addr().String())
	client.(*net.TCPConn).SetLinger(0)
	client.Close()
	server.Read(make([]byte, 1)) // until the reset
	_, second := connect(t, other.ID(0), net.Dialer{LocalAddr: client.LocalAddr()}, l, l.Addr().String())
	if g.Knows(PeerOf(server)) || !g.Knows(PeerOf(second)) {
		t.Error("want the second connection alone to be admitted")
	}
}

func TestPeerWithoutSocketIsRefused(t *testing.T) {
	pipe, _ := net.Pipe()
	if g := openGate(t); g.Knows(PeerOf(pipe)) || g.Knows(PeerIn(t.Context())) {
		t.Error("a peer without an owner is admitted")
	}
}

func TestCheckOwnWhenDialling(t *testing.T) {
	other.SkipUnlessRoot(t)
	g := openGate(t)
	for id, want := range map[int]error{0: nil, strangerID: ErrOtherAccount} {
		var l net.Listener
		must(t, other.Run(other.ID(id), func() (err error) {
			l, err = net.Listen("tcp", "127.0.0.1:0")
			return err
		}))
		defer l.Close()
		client, err := net.Dial("tcp", l.Addr().String())
		must(t, err)
		defer client.Close()
		if g.CheckOwn(client, time.Now()) == nil {
			t.Errorf("uid %d: a connection that nobody has accepted passes as root's", id)
		}
		accepted := make(chan net.Conn, 1)
		go other.Run(other.ID(id), func() error {
			server, err := l.Accept()
			accepted <- server
			return err
		})
		if err := g.CheckOwn(client, time.Now().Add(wait.Timeout)); !errors.Is(err, want) {
			t.Errorf("uid %d: got %v, want %v", id, err, want)
		}
		(<-accepted).Close()
	}
}

func TestUnmappedAccountIsNobody(t *testing.T) {
	other.SkipUnlessRoot(t)
	g, l := openGate(t, fmt.Sprint(namedID)), listen(t, "tcp", "127.0.0.1:0")
	g.kernel.(*linux).unmappedUID = namedID
	if _, server := connect(t, other.ID(namedID), net.Dialer{}, l, l.Addr().String()); g.Knows(PeerOf(server)) {
		t.Error("naming the overflow uid admits all accounts outside the user namespace")
	}
}

func BenchmarkLookup(b *testing.B) {
	g, err := Open(nil)
	if err != nil {
		b.Fatal(err)
	}
	l, _ := net.Listen("tcp", "127.0.0.1:0")
	defer l.Close()
	client, _ := net.Dial("tcp", l.Addr().String())
	defer client.Close()
	server, _ := l.Accept()
	defer server.Close()
	for b.Loop() {
		if !g.Knows(PeerOf(server)) {
			b.Fatal("refused")
		}
	}
}
