package localusers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// Gate admits the peers on this host that show no credential: root, the process's own account, and those of a List. A
// peer whose owner the kernel does not name is refused. On a system that can name no owner at all, a Gate admits every
// peer: see Gate.Blind. It is safe for concurrent use.
type Gate struct {
	// Advice returns the instruction with which an operator admits an entry of a List. It must be set before the Gate is
	// used.
	Advice func(entry string) string

	list   List
	own    uint32
	kernel kernel
	blind  error
	roster *roster
}

// Open returns a Gate for a list. It resolves the list's names, and tests whether this system tells accounts apart.
func Open(list List) (*Gate, error) {
	g := &Gate{list: list, own: uint32(os.Geteuid()), roster: newRoster(list, system{})}
	var err error
	g.kernel, err = openKernel()
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		g.blind = err
	case err != nil:
		return nil, err
	default:
		g.blind = g.selfTest()
	}
	return g, nil
}

// selfTest returns an error if the kernel does not name this process as the owner of a connection that it makes. Failing
// to make the connection proves nothing, since any account could cause that by using up the ports.
func (g *Gate) selfTest() error {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil
	}
	defer listener.Close()
	listener.SetDeadline(time.Now().Add(askTimeout))
	client, err := net.DialTimeout("tcp", listener.Addr().String(), askTimeout)
	if err != nil {
		return nil
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		return nil
	}
	defer server.Close()
	if server.RemoteAddr().String() != client.LocalAddr().String() { // somebody else has connected first
		return nil
	}
	owner, err := g.kernel.owner(server)
	switch {
	case err != nil:
		return fmt.Errorf("look up a test connection: %w", err)
	case owner.uid != g.own:
		return fmt.Errorf("the kernel names uid %d as the owner of a test connection of uid %d", owner.uid, g.own)
	}
	return nil
}

// List returns the accounts that the gate admits besides root and the process's own.
func (g *Gate) List() List { return g.list }

// Blind returns why this system cannot tell accounts apart, or nil if it can.
func (g *Gate) Blind() error { return g.blind }

// Unresolved returns an error for each name in the list that has not been found yet. It is looked up again whenever an
// account would be refused.
func (g *Gate) Unresolved() error { return g.roster.known.Load().err }

// Knows reports whether a peer is known to be admitted. It never blocks, so false means only that Check has to decide.
func (g *Gate) Knows(peer *Peer) bool {
	if g.blind != nil || g.list.AdmitsAll() {
		return true
	}
	owner, err := peer.lookUp(g.kernel)
	if err != nil {
		return false
	}
	return owner.uid == 0 || owner.uid == g.own || g.roster.knows(owner)
}

// Check returns nil if a peer is admitted, and otherwise an error that says how to admit it. It may wait for a
// directory service, but not beyond ctx.
func (g *Gate) Check(ctx context.Context, peer *Peer) error {
	if g.Knows(peer) {
		return nil
	}
	owner, err := peer.lookUp(g.kernel)
	if err != nil {
		return fmt.Errorf("this connection needs a password, because its local account is unknown: %w. To admit every local account, %s",
			err, g.Advice(All))
	}
	admitted, name := g.roster.decide(ctx, owner)
	if admitted {
		return nil
	}
	return fmt.Errorf("the local account %s is not admitted without a password. To admit it, %s", name, g.Advice(name))
}

// CheckOwn returns an error unless the other end of a TCP connection belongs to the process's own account. The owner of
// a dialled connection is known only once its listener has accepted it, for which CheckOwn waits until deadline. It
// must not be called if the gate is blind.
func (g *Gate) CheckOwn(conn net.Conn, deadline time.Time) error {
	owner, err := g.kernel.owner(conn)
	for pause := 50 * time.Microsecond; err == errNotAccepted && time.Now().Before(deadline); pause = min(2*pause, 10*time.Millisecond) {
		time.Sleep(pause)
		owner, err = g.kernel.owner(conn)
	}
	if err == nil && owner.uid == 0 {
		// The kernel reads a socket's uid before its inode, so one that is being accepted can seem to be root's once.
		owner, err = g.kernel.owner(conn)
	}
	switch {
	case err == errNotAccepted:
		return os.ErrDeadlineExceeded
	case err == errClosed:
		return fmt.Errorf("look up the connection: %w", err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrOtherAccount, err)
	case owner.uid != g.own:
		return fmt.Errorf("%w, but to uid %d", ErrOtherAccount, owner.uid)
	}
	return nil
}

// ErrOtherAccount is the error of Gate.CheckOwn for a peer that is alive, and is not the process's own account.
var ErrOtherAccount = errors.New("the connection does not belong to this process's account")
