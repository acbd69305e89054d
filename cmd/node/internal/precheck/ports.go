package precheck

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/localhost"
)

// Ports returns why a process could not listen at the given addresses, or nil. The map's keys are the names of the
// settings, and empty addresses are skipped. A port may be held by the process that is about to be restarted, which
// isOld recognises.
func Ports(addresses map[string]string, isOld func(Process) bool, log *slog.Logger) error {
	taken := map[string]*net.TCPAddr{}
	for _, name := range slices.Sorted(maps.Keys(addresses)) {
		if addresses[name] == "" {
			continue
		}
		address, err := net.ResolveTCPAddr("tcp", addresses[name])
		if err == nil {
			err = tryPort(address, isOld, log)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		for otherName, other := range taken {
			if overlap(address, other) {
				return fmt.Errorf("%s and %s have the same port", otherName, name)
			}
		}
		taken[name] = address
		warnOfIPv6(address, isOld, log)
	}
	return nil
}

// warnOfIPv6 warns, as a real start would, if address is on 127.0.0.1 and another process listens at the same port of
// ::1.
func warnOfIPv6(address *net.TCPAddr, isOld func(Process) bool, log *slog.Logger) {
	text := localhost.IPv6(address.String())
	if text == "" {
		return
	}
	ipv6, _ := net.ResolveTCPAddr("tcp", text)
	if err := tryPort(ipv6, isOld, slog.New(slog.DiscardHandler)); errors.Is(err, syscall.EADDRINUSE) {
		localhost.WarnInUse(log, text)
	}
}

func overlap(a, b *net.TCPAddr) bool {
	isAny := func(ip net.IP) bool { return ip == nil || ip.IsUnspecified() }
	return a.Port == b.Port && a.Port != 0 && (a.IP.Equal(b.IP) || isAny(a.IP) || isAny(b.IP))
}

func tryPort(address *net.TCPAddr, isOld func(Process) bool, log *slog.Logger) error {
	l, err := socket.Listen(address.String())
	if err == nil {
		return l.Close()
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	sockets, users := listenersAt(address)
	holders := holdersOf(sockets)
	switch {
	case slices.ContainsFunc(holders, isOld):
		return nil
	case len(holders) > 0:
		// Of the processes that have the listening socket open, name the last, because the first may be systemd.
		return fmt.Errorf("%w, by process %s", err, filepath.Base(string(holders[len(holders)-1])))
	case len(users) > 0 && os.Geteuid() != 0 && !slices.Contains(users, strconv.Itoa(os.Geteuid())):
		return fmt.Errorf("%w, by a process of the user %s", err, users[0])
	}
	log.Warn("a port is in use by an unknown process; the start will fail unless that is the node or agent that you restart", "address", address)
	return nil
}

// listenersAt returns the listening sockets on the port of address, and the uids of their owners. It finds them only on
// Linux: see proc_net(5).
func listenersAt(address *net.TCPAddr) (sockets, users []string) {
	const (
		local, state, uid, inode = 1, 3, 7, 9 // column indexes in /proc/net/tcp
		listening                = "0A"
	)
	files := []string{"/proc/net/tcp", "/proc/net/tcp6"}
	if address.IP.Equal(net.IPv6loopback) {
		files = files[1:]
	}
	for _, file := range files {
		table, _ := os.ReadFile(file)
		for line := range strings.Lines(string(table)) {
			row := strings.Fields(line)
			if len(row) > inode && row[state] == listening && strings.HasSuffix(row[local], fmt.Sprintf(":%04X", address.Port)) {
				sockets = append(sockets, "socket:["+row[inode]+"]")
				users = append(users, row[uid])
			}
		}
	}
	return sockets, users
}

// holdersOf returns the processes that have one of the sockets open, among those whose descriptors this process may
// inspect.
func holdersOf(sockets []string) (holders []Process) {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); slices.Contains(sockets, target) {
			holders = append(holders, Process(filepath.Dir(filepath.Dir(descriptor))))
		}
	}
	return holders
}

// Process is a running process, identified by its directory /proc/PID.
type Process string

// HasArgument reports whether word is on the process's command line, as an argument or as the value in --flag=word.
func (p Process) HasArgument(word string) bool {
	line, _ := os.ReadFile(string(p) + "/cmdline")
	return strings.Contains(string(line), "\x00"+word+"\x00") || strings.Contains(string(line), "="+word+"\x00")
}

// HasOpen reports whether the process has the given file open.
func (p Process) HasOpen(file string) bool {
	want, _ := os.Stat(file) // the error is ignored, because os.SameFile is false for a nil FileInfo
	descriptors, _ := filepath.Glob(string(p) + "/fd/*")
	return slices.ContainsFunc(descriptors, func(descriptor string) bool {
		open, _ := os.Stat(descriptor)
		return os.SameFile(open, want)
	})
}
