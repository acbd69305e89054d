//go:build long

package frameworks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

// acceptedSockets returns the open connections that a server on this host has accepted at a port. It maps each peer's
// address to whether the server has read all that the peer has sent.
func acceptedSockets(t *testing.T, port int) map[string]bool {
	const (
		local, peer, state, queues, inode = 1, 2, 3, 4, 9 // columns
		established                       = "01"
	)
	suffix := fmt.Sprintf(":%04X", port)
	sockets := map[string]bool{} // The kernel may list a socket twice while others open.
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) { // without IPv6
			continue
		}
		must(t, err)
		for line := range strings.Lines(string(table)) {
			row := strings.Fields(line)
			if strings.HasSuffix(row[local], suffix) && row[state] == established && row[inode] != "0" {
				sockets[row[peer]] = strings.HasSuffix(row[queues], ":00000000")
			}
		}
	}
	return sockets
}

// requestsInProgress returns how many requests the server at a port has read and not answered, given that its clients
// close each connection after one request.
func requestsInProgress(t *testing.T, port int) (count int) {
	for _, read := range acceptedSockets(t, port) {
		if read {
			count++
		}
	}
	return count
}
