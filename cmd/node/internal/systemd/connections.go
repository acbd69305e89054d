package systemd

import (
	"encoding/gob"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"syscall"

	"holdfast/resp"
)

// connsPerMessage is the most connections that one Unix socket message carries. Linux allows 253 descriptors in a
// message, and one of them is the file with the connections' states.
const connsPerMessage = 252

// Pass hands client connections over to the next agent process through systemd, closes them in this process, and
// returns how many it has handed over.
//
// The file descriptor store gets a single datagram socket, in whose receive queue the connections wait. Each message
// carries a file with the connections' states, as a gob of [][]byte, followed by their descriptors. A message can be
// received only once, so no client input runs twice if a successor crashes. Storing each connection directly would also
// take quadratic time, because systemd compares each descriptor with all others.
func (s *Store) Pass(all []resp.Detached) (passed int) {
	all = slices.DeleteFunc(all, func(d resp.Detached) bool { return descriptor(d.Conn) < 0 })
	defer func() {
		for _, d := range all {
			d.Conn.Close()
		}
	}()
	// Use a datagram socket, because systemd would drop a stream socket when its peer closes.
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0)
	if err != nil {
		s.report(err)
		return 0
	}
	defer syscall.Close(pair[0])
	defer syscall.Close(pair[1])
	if err := keep(queueName, pair[1]); err != nil {
		s.report(err)
		return 0
	}
	for some := range slices.Chunk(all, connsPerMessage) {
		if err := send(pair[0], some); err != nil {
			s.report(err)
			break
		}
		passed += len(some)
	}
	return passed
}

func send(queue int, conns []resp.Detached) error {
	file, err := memoryFile()
	if err != nil {
		return err
	}
	defer file.Close()
	fds := []int{descriptor(file)}
	var states [][]byte
	for _, d := range conns {
		fds = append(fds, descriptor(d.Conn))
		states = append(states, d.State)
	}
	if err := gob.NewEncoder(file).Encode(states); err != nil {
		return err
	}
	return syscall.Sendmsg(queue, []byte{0}, syscall.UnixRights(fds...), nil, syscall.MSG_DONTWAIT)
}

// Receive calls attach for each connection that an earlier process has handed over with Pass, unless its client has
// reset it meanwhile.
func (s *Store) Receive(attach func(resp.Detached)) {
	for _, queue := range s.queues {
		for {
			fds, err := receive(descriptor(queue))
			s.report(err)
			if len(fds) == 0 {
				break
			}
			s.report(unpack(fds, attach))
		}
		queue.Close()
		s.report(remove(queueName))
	}
	s.queues = nil
}

// receive returns the descriptors in the next message on the socket queue, or none if no message is waiting.
func receive(queue int) ([]int, error) {
	control := make([]byte, syscall.CmsgSpace(4*(connsPerMessage+1)))
	_, length, _, _, err := syscall.Recvmsg(queue, make([]byte, 1), control, syscall.MSG_DONTWAIT)
	if err == syscall.EAGAIN {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:length])
	if len(messages) == 0 {
		return nil, err
	}
	return syscall.ParseUnixRights(&messages[0])
}

// unpack calls attach for each connection in one message from Pass, and closes all of fds, since attach gets
// duplicates. The message's last descriptors are missing from fds if the limit of open files was reached.
func unpack(fds []int, attach func(resp.Detached)) error {
	var states [][]byte
	file := os.NewFile(uintptr(fds[0]), "states")
	unreadable := gob.NewDecoder(io.NewSectionReader(file, 0, math.MaxInt64)).Decode(&states)
	file.Close()
	for i, fd := range fds[1:] {
		socket := os.NewFile(uintptr(fd), "client")
		c, err := net.FileConn(socket)
		socket.Close()
		switch {
		case err != nil:
		case i >= len(states) || c.RemoteAddr() == nil:
			c.Close()
		default:
			attach(resp.Detached{Conn: c, State: states[i]})
		}
	}
	return unreadable
}
