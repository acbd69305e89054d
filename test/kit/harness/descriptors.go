package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// descriptorStore is the file descriptor store of systemd, for one service. The part release runs the real one.
type descriptorStore struct {
	socket *net.UnixConn
	files  []*os.File      // only serve uses them
	listed chan []*os.File // see ask
}

// KeepDescriptors makes the process run as under systemd from its next Start on. Stop and Start are then `systemctl restart`, and
// Kill and Start are a crash.
func (n *Node) KeepDescriptors(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has systemd")
	}
	dir, err := os.MkdirTemp("", "") // the path of a socket has to be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "notify")})
	if err != nil {
		t.Fatal(err)
	}
	n.store = &descriptorStore{socket: socket, listed: make(chan []*os.File)}
	go n.store.serve()
	t.Cleanup(func() {
		n.DropDescriptors()
		socket.Close()
	})
}

// DropDescriptors closes what the process has stored, as systemd does after `systemctl stop`.
func (n *Node) DropDescriptors() error {
	_, err := n.store.ask("drop")
	return err
}

// ask returns the stored files once serve has handled a message of the harness, and so all earlier ones of the process.
func (s *descriptorStore) ask(message string) ([]*os.File, error) {
	c, err := net.Dial("unixgram", s.socket.LocalAddr().String())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.Write([]byte(message)); err != nil {
		return nil, err
	}
	return <-s.listed, nil
}

func (s *descriptorStore) serve() {
	message, control := make([]byte, 4096), make([]byte, 4096)
	for {
		length, controlLength, _, _, err := s.socket.ReadMsgUnix(message, control)
		if err != nil {
			return
		}
		switch request, name, _ := strings.Cut(string(message[:length]), "\nFDNAME="); request {
		case "FDSTORE=1":
			rights, _ := syscall.ParseSocketControlMessage(control[:controlLength])
			fds, _ := syscall.ParseUnixRights(&rights[0])
			s.files = append(s.files, os.NewFile(uintptr(fds[0]), name))
		case "FDSTOREREMOVE=1":
			s.remove(name)
		case "drop":
			for len(s.files) > 0 {
				s.remove(s.files[0].Name())
			}
			fallthrough
		case "list":
			s.listed <- slices.Clone(s.files)
		}
	}
}

func (s *descriptorStore) remove(name string) {
	s.files = slices.DeleteFunc(s.files, func(f *os.File) bool {
		if f.Name() == name {
			f.Close()
		}
		return f.Name() == name
	})
}

// prepare gives a command the stored files, as sd_listen_fds(3) describes. Only a shell knows the pid in time.
func (s *descriptorStore) prepare(cmd *exec.Cmd) (err error) {
	cmd.ExtraFiles, err = s.ask("list")
	var names []string
	for _, f := range cmd.ExtraFiles {
		names = append(names, f.Name())
	}
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+s.socket.LocalAddr().String(),
		fmt.Sprint("LISTEN_FDS=", len(names)), "LISTEN_FDNAMES="+strings.Join(names, ":"))
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{"sh", "-c", `export LISTEN_PID=$$; exec "$@"`, "sh"}, cmd.Args...)
	return err
}
