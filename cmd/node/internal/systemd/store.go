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

// The names of entries in the file descriptor store: a prefix for listeners, and the name of the socket that carries
// client connections. They must not change, because other releases read them.
const (
	listenerName = "holdfast-listener-"
	queueName    = "holdfast-connections"
)

// labelSeparator precedes the label at the end of a listener's name in the store: see Store.Keep.
const labelSeparator = "#"

// Store is this service's part of systemd's file descriptor store. Its methods log failures rather than return them,
// because an agent works without the store.
type Store struct {
	log       *slog.Logger
	inherited map[net.Listener]string // listeners from earlier processes that Take has not claimed, with their store names
	queues    []*os.File              // sockets that carry the client connections of earlier processes: see Pass
	names     []string                // names of the inherited entries and of the listeners that Keep has added, which Clear removes
}

// Open takes over the descriptors that earlier processes have left in the store, and removes those that this release
// does not recognize.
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

// KeepOnly closes the inherited listeners that listen at none of the addresses, and removes them from the store. Each
// address is a HOST:PORT or a Unix socket's path.
func (s *Store) KeepOnly(addresses ...string) {
	for l := range s.inherited {
		if !slices.ContainsFunc(addresses, func(address string) bool { return listensAt(l, address) }) {
			s.discard(l)
		}
	}
}

// discard closes an inherited listener, and removes it from the store.
func (s *Store) discard(l net.Listener) {
	name := s.inherited[l]
	s.log.Info("closing a listener of the previous agent", "address", l.Addr().String())
	if strings.HasPrefix(name, listenerName) { // an agent stored this listener; it does not belong to a systemd socket unit
		// Shut the socket down, because systemd closes its copy only later, and a new listener may need the port at
		// once.
		syscall.Shutdown(descriptor(l), syscall.SHUT_RDWR)
	}
	l.Close()
	s.report(remove(name))
	delete(s.inherited, l)
}

// Take claims and returns the inherited listener at an address, or nil if there is none. A listener that Keep has stored
// with another label is closed instead.
func (s *Store) Take(address, label string) net.Listener {
	for l, name := range s.inherited {
		if !listensAt(l, address) {
			continue
		}
		if _, stored, _ := strings.Cut(name, labelSeparator); stored != label {
			s.discard(l)
			continue
		}
		delete(s.inherited, l)
		return l
	}
	return nil
}

func listensAt(l net.Listener, address string) bool {
	have, isTCP := l.Addr().(*net.TCPAddr)
	if !isTCP {
		info, err := os.Lstat(address) // somebody may have deleted the socket's file, which makes the listener unreachable
		return l.Addr().String() == address && err == nil && info.Mode().Type() == fs.ModeSocket
	}
	want, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || have.Port != want.Port {
		return false
	}
	if want.IP == nil || want.IP.IsUnspecified() { // package net listens at [::] even when asked for 0.0.0.0
		return have.IP.IsUnspecified()
	}
	return have.IP.Equal(want.IP)
}

// Keep adds a listener, which package net must have created, to the store, so that it outlives this process however the
// process exits. Clients then wait in the listen backlog for the next process. label describes the settings that the
// listener was opened with, in ASCII without a colon, and may be empty.
func (s *Store) Keep(l net.Listener, label string) {
	if unix, ok := l.(*net.UnixListener); ok && IsManager() {
		unix.SetUnlinkOnClose(false)
	}
	name := listenerName + rand.Text() + labelSeparator + label
	s.names = append(s.names, name)
	s.report(keep(name, descriptor(l)))
}

// Clear empties the store, and closes the inherited listeners and connections that nobody has claimed. A process that
// cannot start calls it, or clients would wait for as long as systemd keeps retrying.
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
