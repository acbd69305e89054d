package systemd

import (
	"crypto/rand"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"
)

// These begin the names in the store. Other releases read them.
const (
	listenerName = "holdfast-listener-"
	queueName    = "holdfast-connections"
)

// Store is this service's part of the file descriptor store. It logs its failures, because an agent works without it.
type Store struct {
	log       *slog.Logger
	inherited map[net.Listener]string // those that nobody has taken, with their names
	queues    []*os.File              // see Pass
	names     []string                // of all that has been in the store
}

// Open takes what earlier processes have left, and drops what this release does not know.
func Open(log *slog.Logger) *Store {
	s := &Store{log: log, inherited: map[net.Listener]string{}}
	for _, f := range activation.Files(true) {
		s.names = append(s.names, f.Name())
		if f.Name() == queueName {
			s.queues = append(s.queues, f)
			continue
		}
		l, err := net.FileListener(f)
		f.Close()
		if err != nil {
			s.report(remove(f.Name()))
			continue
		}
		s.inherited[l] = f.Name()
	}
	return s
}

// KeepOnly closes the inherited listeners that have none of these addresses, each of which is HOST:PORT or a path.
func (s *Store) KeepOnly(addresses ...string) {
	for l, name := range s.inherited {
		if slices.ContainsFunc(addresses, func(address string) bool { return listensAt(l, address) }) {
			continue
		}
		s.log.Info("closing a listener of the previous agent", "address", l.Addr().String())
		if strings.HasPrefix(name, listenerName) { // and not of a socket unit
			// systemd closes its copy only later, and a new listener may need the port at once.
			syscall.Shutdown(descriptor(l), syscall.SHUT_RDWR)
		}
		l.Close()
		s.report(remove(name))
		delete(s.inherited, l)
	}
}

// Take returns the inherited listener at an address, or nil.
func (s *Store) Take(address string) net.Listener {
	for l := range s.inherited {
		if listensAt(l, address) {
			delete(s.inherited, l)
			return l
		}
	}
	return nil
}

func listensAt(l net.Listener, address string) bool {
	have, isTCP := l.Addr().(*net.TCPAddr)
	if !isTCP {
		info, err := os.Lstat(address) // somebody may have deleted the file
		return l.Addr().String() == address && err == nil && info.Mode().Type() == fs.ModeSocket
	}
	want, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || have.Port != want.Port {
		return false
	}
	if want.IP == nil || want.IP.IsUnspecified() { // net listens at [::] for 0.0.0.0 too
		return have.IP.IsUnspecified()
	}
	return have.IP.Equal(want.IP)
}

// Keep makes a listener of package net outlive this process however that ends, so that clients wait in its backlog for the next one.
func (s *Store) Keep(l net.Listener) {
	if unix, ok := l.(*net.UnixListener); ok && IsManager() {
		unix.SetUnlinkOnClose(false)
	}
	name := listenerName + rand.Text()
	s.names = append(s.names, name)
	s.report(keep(name, descriptor(l)))
}

// Clear empties the store, and closes what nobody has taken or received. A process that cannot start calls it, or clients would
// wait for as long as systemd tries again.
func (s *Store) Clear() {
	s.KeepOnly()
	for _, queue := range s.queues {
		queue.Close()
	}
	for _, name := range s.names {
		s.report(remove(name))
	}
}

func (s *Store) report(err error) {
	if err != nil {
		s.log.Warn("cannot keep sockets through a restart", "error", err)
	}
}
