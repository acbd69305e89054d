//go:build long

package lan

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"holdfast/test/kit/need"
)

// A cut loses all packets between two places without an error. Connections stay open, and the data
// arrives after the cut. The test needs root, or a kernel that allows user namespaces.
func TestCut(t *testing.T) {
	const childVariable = "LAN_TEST_CHILD"
	if os.Getenv(childVariable) == "" {
		need.Success(t, "unshare", "-rn", ipProgram(), "link", "add", "type", "bridge")
		command := exec.Command(os.Args[0], "-test.run=^TestCut$", "-test.v")
		command.Env = append(os.Environ(), childVariable+"=1")
		if out, err := command.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	if err := Isolate(); err != nil {
		t.Fatal(err)
	}
	l, err := New(3)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var listener net.Listener
	if err := l.Places[0].Enter(func() (err error) {
		listener, err = net.Listen("tcp", "10.0.0.1:99")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dial := func(place int, timeout time.Duration) (c net.Conn, err error) {
		err = l.Places[place].Enter(func() (err error) {
			c, err = net.DialTimeout("tcp", "10.0.0.1:99", timeout)
			return err
		})
		return c, err
	}
	client, err := dial(1, 10*time.Second) // the network may not be up yet
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	read := func(wait time.Duration) error {
		server.SetReadDeadline(time.Now().Add(wait))
		_, err := server.Read(make([]byte, 1))
		return err
	}
	if _, err := client.Write([]byte("a")); err != nil || read(10*time.Second) != nil {
		t.Fatal("the network does not carry anything")
	}
	if err := l.Places[0].Cut(true); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Write([]byte("b")); err != nil {
		t.Errorf("a write into the cut: %v", err)
	}
	if err := read(300 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read in the cut: %v", err)
	}
	if _, err := dial(2, 300*time.Millisecond); err == nil || !isTimeout(err) {
		t.Errorf("a dial into the cut: %v", err)
	}
	if c, err := dial(0, 10*time.Second); err != nil {
		t.Errorf("a dial beside the cut: %v", err)
	} else {
		c.Close()
	}
	if err := l.Places[0].Cut(false); err != nil {
		t.Fatal(err)
	}
	if err := read(10 * time.Second); err != nil {
		t.Errorf("a read after the cut: %v", err)
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
