//go:build linux

package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Network is a set of hosts and the wires between them.
type Network struct {
	Hosts []*Host

	dir   string
	seed  uint64
	ports []*os.File // this process's ends of the hosts' interfaces
	wires [][]*Wire  // by the indexes of sender and receiver
}

const mtu = 1500

// NewNetwork makes hosts, each with an empty disk of diskBytes, or none for 0. The disks' images and mount
// points are in dir. The seed decides which packets the wires lose, double or delay.
func NewNetwork(dir string, hosts int, diskBytes int64, seed uint64) (*Network, error) {
	n := &Network{dir: dir, seed: seed}
	for i := range hosts {
		if err := n.add(fmt.Sprintf("n%d", i+1), diskBytes); err != nil {
			n.Close()
			return nil, err
		}
	}
	return n, nil
}

func (n *Network) add(name string, diskBytes int64) error {
	i := len(n.Hosts)
	h, err := start(name, fmt.Sprintf("10.0.0.%d", i+1))
	if err != nil {
		return err
	}
	n.Hosts = append(n.Hosts, h)
	if diskBytes > 0 {
		h.Disk, err = newDisk(h, filepath.Join(n.dir, name), diskBytes)
	}
	if err != nil {
		return fmt.Errorf("disk of %s: %w", name, err)
	}
	port, err := h.plug()
	if err != nil {
		return fmt.Errorf("network of %s: %w", name, err)
	}
	n.ports = append(n.ports, port)
	n.wires = append(n.wires, make([]*Wire, i+1))
	for j := range i {
		n.wires[i][j] = newWire(n.ports[j], n.seed, i, j)
		n.wires[j] = append(n.wires[j], newWire(port, n.seed, j, i))
	}
	go n.forward(port, i)
	return nil
}

// plug gives the host a network interface. This process reads its packets from port.
func (h *Host) plug() (port *os.File, err error) {
	err = h.Enter(func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open /dev/net/tun: %w", err)
		}
		request, err := unix.NewIfreq("eth0")
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
			unix.Close(fd)
			return fmt.Errorf("make an interface: %w", err)
		}
		port = os.NewFile(uintptr(fd), "eth0 of "+h.Name)
		return errors.Join(
			run("ip", "address", "add", h.IP+"/24", "dev", "eth0"),
			run("ip", "link", "set", "eth0", "mtu", fmt.Sprint(mtu), "up"),
		)
	})
	return port, err
}

// forward puts each packet that a host sends on the wire to the host that it is for.
func (n *Network) forward(port *os.File, from int) {
	buffer := make([]byte, mtu)
	for {
		size, err := port.Read(buffer)
		if err != nil {
			return // closed
		}
		packet := buffer[:size]
		if size < 20 || packet[0]>>4 != 4 {
			continue // IPv6 neighbour discovery
		}
		to := int(packet[19]) - 1
		if w := n.Wire(from, to); w != nil {
			w.send(packet)
		}
	}
}

// Wire returns the wire from one host to another, or nil if there is none. The way back is
// another wire.
func (n *Network) Wire(from, to int) *Wire {
	if from == to || to < 0 || to >= len(n.Hosts) || from >= len(n.wires) || to >= len(n.wires[from]) {
		return nil
	}
	return n.wires[from][to]
}

// Wires calls do with each wire.
func (n *Network) Wires(do func(from, to int, w *Wire)) {
	for i := range n.Hosts {
		for j := range n.Hosts {
			if w := n.Wire(i, j); w != nil {
				do(i, j, w)
			}
		}
	}
}

// Close ends the hosts and the processes that still run on them.
func (n *Network) Close() {
	n.Wires(func(_, _ int, w *Wire) { w.close() })
	for _, port := range n.ports {
		port.Close()
	}
	for _, h := range n.Hosts {
		h.close()
	}
}
