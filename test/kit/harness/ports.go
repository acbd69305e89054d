package harness

import (
	"fmt"
	"net"
)

// The ports are those of scripts/cluster. Node i serves clients on base+i, HTTP on base+1000+i and
// the other nodes on base+10000+i. All bases are below the range from which the kernel takes
// random ports.
const (
	firstBase, lastBase = 21000, 21990
	httpOffset          = 1000
	busOffset           = 10000
)

// reserveBase finds a base with free ports for so many nodes. Tests of several packages run at the
// same time. So each cluster listens on the base itself: that reserves all ports above it until
// the listener is closed or the process ends.
func reserveBase(nodes int) (int, net.Listener, error) {
	for base := firstBase; base <= lastBase; base += 10 {
		lock, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", base))
		if err != nil {
			continue
		}
		if free(base, nodes) {
			return base, lock, nil
		}
		lock.Close()
	}
	return 0, nil, fmt.Errorf("no %d free ports from %d to %d", nodes, firstBase, lastBase)
}

func free(base, nodes int) bool {
	for i := 1; i <= nodes; i++ {
		for _, offset := range []int{0, httpOffset, busOffset} {
			l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", base+offset+i))
			if err != nil {
				return false
			}
			l.Close()
		}
	}
	return true
}
