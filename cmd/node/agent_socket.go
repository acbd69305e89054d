package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"strconv"
	"syscall"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/precheck"
)

// socketAccess says who may connect to an agent's Unix socket.
type socketAccess struct {
	gid  int // -1 leaves the group that the file system gives
	mode fs.FileMode
}

// openToAll is the access without --unix-socket-group and --unix-socket-mode.
var openToAll = socketAccess{gid: -1, mode: 0o777}

// label identifies the access across a restart, which compares it with the previous agent's. It is "" for openToAll,
// the only access that older releases have.
func (s socketAccess) label() string {
	if s == openToAll {
		return ""
	}
	return fmt.Sprintf("gid=%d,mode=%03o", s.gid, uint32(s.mode))
}

// applyTo sets the group and the mode of the socket file at path.
func (s socketAccess) applyTo(path string) error {
	if s.gid >= 0 {
		err := os.Lchown(path, -1, s.gid)
		if errors.Is(err, syscall.EPERM) {
			return configError{fmt.Errorf("unix-socket-group: %w", precheck.ErrNotInGroup)}
		}
		if err != nil {
			return err
		}
	}
	return os.Chmod(path, s.mode)
}

// tcpAddress returns the address of --listen, or "" if the agent has no TCP port for clients.
func (a *agentCommand) tcpAddress() string {
	if a.Listen == cli.NoAddress {
		return ""
	}
	return a.Listen
}

// checkListenNone returns an error if --listen none leaves clients no way to reach the agent.
func (a *agentCommand) checkListenNone() error {
	switch {
	case a.UnixSocket == "":
		return errors.New("listen none needs unix-socket, or no client could connect")
	case a.Announce == "" && (a.SentinelListen != "" || a.ClusterMode == "emulated"):
		return errors.New("listen none excludes sentinel-listen and cluster-mode emulated, whose clients need a TCP address")
	}
	return nil
}

// hasSocketAccess reports whether the operator has said who may use the Unix socket. Otherwise anybody can connect to it,
// and --local-users decides.
func (a *agentCommand) hasSocketAccess() bool {
	return a.UnixSocketGroup != "" || a.UnixSocketMode != ""
}

// socketAccess validates --unix-socket-group and --unix-socket-mode, and warns if they contradict each other.
func (a *agentCommand) socketAccess(log *slog.Logger) (access socketAccess, err error) {
	access = openToAll
	if !a.hasSocketAccess() {
		return access, nil
	}
	if a.UnixSocket == "" {
		return access, errors.New("unix-socket-group and unix-socket-mode need unix-socket")
	}
	if a.UnixSocketGroup != "" {
		access.gid, err = precheck.LookupGroup(a.UnixSocketGroup)
		if err != nil {
			return access, fmt.Errorf("unix-socket-group: %w", err)
		}
	}
	// The owner needs write permission to probe a stale socket. That rule also catches 432, which YAML makes of 0660.
	mode, err := strconv.ParseUint(cmp.Or(a.UnixSocketMode, "660"), 8, 9)
	if err != nil || mode&0o600 != 0o600 {
		return access, errors.New("unix-socket-mode: want octal permissions with which the owner may read and write, such as 660")
	}
	access.mode = fs.FileMode(mode)
	switch othersMayConnect := mode&0o002 != 0; {
	case access.gid >= 0 && othersMayConnect:
		log.Warn("unix-socket-mode admits every local user, whatever unix-socket-group is; 660 admits only the group")
	case access.gid >= 0 && mode&0o020 == 0:
		log.Warn("unix-socket-mode does not admit unix-socket-group, which needs write permission, as in 660")
	}
	return access, nil
}

// listenUnix listens at a Unix socket with the given access. It replaces a stale socket file left by a killed process,
// but neither a live socket nor any other kind of file.
func listenUnix(path string, access socketAccess) (net.Listener, error) {
	if err := checkSocketPath(path); err != nil {
		return nil, err
	}
	if _, err := os.Lstat(path); err == nil {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return nil, fmt.Errorf("%s is in use", path)
		}
		os.Remove(path)
	}
	file, err := bindUnix(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	l, err := listenBound(file, access)
	if err != nil {
		os.Remove(path)
	}
	return l, err
}

// bindUnix creates a socket file at path, which refuses all connections until listenBound is called. net.Listen would
// accept connections before the file has its group and mode.
func bindUnix(path string) (*os.File, error) {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	file := os.NewFile(uintptr(fd), path)
	file.Chmod(0o600) // on Linux, this is the mode that bind gives the file; other systems refuse the call
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		file.Close()
		return nil, &fs.PathError{Op: "bind", Path: path, Err: err}
	}
	return file, nil
}

// listenBound gives the socket from bindUnix its access, and then lets it accept connections.
func listenBound(file *os.File, access socketAccess) (net.Listener, error) {
	const backlog = 1<<16 - 1 // the kernel lowers it to its own limit
	if err := access.applyTo(file.Name()); err != nil {
		return nil, err
	}
	if err := syscall.Listen(int(file.Fd()), backlog); err != nil {
		return nil, os.NewSyscallError("listen", err)
	}
	l, err := net.FileListener(file)
	if err == nil {
		l.(*net.UnixListener).SetUnlinkOnClose(true)
	}
	return l, err
}

func checkSocketPath(path string) error {
	if limit := len(syscall.RawSockaddrUnix{}.Path); len(path) >= limit {
		return fmt.Errorf("the path of a socket must be shorter than %d bytes", limit)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	return nil
}
