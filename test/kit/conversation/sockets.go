package conversation

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// Sockets is a Server with connections to one or more real servers. They take turns: each command
// goes to the next one. SELECT goes to all.
type Sockets struct {
	version   int
	begin     time.Time
	at        int64
	addresses []string
	conns     []*bufio.ReadWriter
	closers   []net.Conn
	next      int
	waiting   map[string]*waitingSocket
}

// waitingSocket is a client that waits.
type waitingSocket struct {
	*Sockets
	address string
	reads   bool // with XREAD
}

// Dial opens a connection to each address. version is that of the protocol.
func Dial(version int, addresses ...string) (*Sockets, error) {
	s := &Sockets{version: version, addresses: addresses, waiting: map[string]*waitingSocket{}}
	for _, address := range addresses {
		conn, err := net.DialTimeout("tcp", address, wait.Timeout)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.closers = append(s.closers, conn)
		s.conns = append(s.conns, bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn)))
	}
	if version != 2 {
		if _, err := s.all([]string{"HELLO", strconv.Itoa(version)}); err != nil {
			s.Close()
			return nil, err
		}
	}
	s.begin = time.Now()
	return s, nil
}

func (s *Sockets) Close() {
	for _, conn := range s.closers {
		conn.Close()
	}
	for _, client := range s.waiting {
		client.Close()
	}
}

func (s *Sockets) Version() int { return s.version }
func (s *Sockets) Begin() int64 { return s.begin.UnixMilli() / 1000 * 1000 }

// Until waits as long as the script says since the last "at". The commands in between may have
// taken longer.
func (s *Sockets) Until(at int64) {
	time.Sleep(time.Duration(at-s.at) * time.Millisecond) // wall time: scripts allow for any longer pause
	s.at = at
}

func (s *Sockets) Do(args []string) (Value, error) {
	if isSelect(args) {
		return s.all(args)
	}
	i := s.next % len(s.conns)
	s.next++
	return s.do(i, args)
}

// Pipeline sends commands in one write to the next server, and returns their replies.
func (s *Sockets) Pipeline(commands [][]string) (replies []Value, err error) {
	at := s.next % len(s.conns)
	s.next++
	s.closers[at].SetDeadline(time.Now().Add(wait.Timeout))
	var out []byte
	for _, args := range commands {
		out = harness.AppendCommand(out, args...)
	}
	go s.closers[at].Write(out)
	for range commands {
		reply, err := Read(s.conns[at].Reader)
		if err != nil {
			return nil, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

func (s *Sockets) all(args []string) (v Value, err error) {
	for i := range s.conns {
		if v, err = s.do(i, args); err != nil {
			return v, err
		}
	}
	return v, nil
}

func (s *Sockets) do(i int, args []string) (Value, error) {
	s.closers[i].SetDeadline(time.Now().Add(wait.Timeout))
	s.conns[i].Write(harness.AppendCommand(nil, args...))
	if err := s.conns[i].Flush(); err != nil {
		return Value{}, err
	}
	return Read(s.conns[i].Reader)
}

// Wait begins a command that waits, at the next server.
func (s *Sockets) Wait(client string, args []string) error {
	w := &waitingSocket{address: s.addresses[s.next%len(s.addresses)], reads: strings.EqualFold(args[0], "XREAD")}
	s.next++
	var err error
	if w.Sockets, err = Dial(s.version, w.address); err != nil {
		return err
	}
	s.waiting[client] = w
	w.closers[0].SetDeadline(time.Now().Add(wait.Timeout))
	if _, err := w.closers[0].Write(harness.AppendCommand(nil, args...)); err != nil {
		return err
	}
	return wait.Within(wait.Timeout, func() error {
		all, err := s.allWait()
		switch {
		case err != nil:
			return wait.GiveUp(err)
		case !all:
			return fmt.Errorf("%s does not wait", client)
		}
		return nil
	})
}

// allWait reports whether the servers know that all clients wait. In a cluster, the keyspace has to know it, too.
func (s *Sockets) allWait() (bool, error) {
	here, inKeyspace := map[string]int{}, 0
	for _, client := range s.waiting {
		here[client.address]++
		if !client.reads {
			inKeyspace++
		}
	}
	for i, address := range s.addresses {
		info, err := s.do(i, []string{"INFO", "clients", "raft"})
		if err != nil {
			return false, err
		}
		blocked, known := fmt.Sprintf("blocked_clients:%d\r", here[address]), fmt.Sprintf("raft_waiting_clients:%d\r", inKeyspace)
		if !strings.Contains(info.Text, blocked) || strings.Contains(info.Text, "raft_waiting_clients:") && !strings.Contains(info.Text, known) {
			return false, nil
		}
	}
	return true, nil
}

// Hear returns the reply to a client that has waited.
func (s *Sockets) Hear(client string) (Value, error) {
	w := s.waiting[client]
	if w == nil {
		return Value{}, fmt.Errorf("%s does not wait", client)
	}
	delete(s.waiting, client)
	defer w.Close()
	return Read(w.conns[0].Reader)
}
