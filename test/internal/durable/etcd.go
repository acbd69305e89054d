package durable

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// fillBatch is the number of sessions in a transaction that fills the store.
const fillBatch = 2000

// etcdFlags keep a busy machine from causing elections. They also commit the database less often, which is safe because
// the log has each write.
var etcdFlags = []string{
	"--quota-backend-bytes", strconv.Itoa(16 << 30), "--max-txn-ops", strconv.Itoa(fillBatch), "--max-request-bytes", strconv.Itoa(8 << 20),
	"--election-timeout", "10000", "--backend-batch-interval", "1s", "--snapshot-count", "1000000", "--log-level", "error",
}

// etcd has three members. Its sessions have no leases, and so never expire, and its history is never compacted.
type etcd struct {
	processes
	program string
	ports   *harness.Cluster // never started
}

func newEtcd(program string) Store { return &etcd{program: program} }

func (e *etcd) Start(dir string, count int) error {
	err := e.startMembers(dir)
	if err != nil {
		return err
	}
	addr, err := e.Leader()
	if err != nil {
		return err
	}
	c, err := dialEtcd(addr, Batched)
	if err != nil {
		return err
	}
	defer c.Close()
	for first := 0; err == nil && first < count; first += fillBatch {
		var batch []*request
		for i := first; i < min(first+fillBatch, count); i++ {
			batch = append(batch, &request{key: sessions.Express.Key(i), value: sessions.Express.Value(i, 0), saving: true})
		}
		c.SetDeadline(time.Now().Add(wait.Timeout))
		err = complete(c, batch)
	}
	return err
}

func (e *etcd) startMembers(dir string) (err error) {
	e.ports, err = harness.New(harness.Config{})
	if err != nil {
		return err
	}
	var members []string
	for _, place := range e.ports.Nodes {
		members = append(members, place.Name+"=http://"+place.Bus)
	}
	for _, place := range e.ports.Nodes {
		home := filepath.Join(dir, place.Name)
		// With HTTP on a port of its own, gRPC need not share its listener.
		flags := []string{
			"--name", place.Name, "--data-dir", filepath.Join(home, "data"), "--initial-cluster", strings.Join(members, ","),
			"--listen-client-urls", "http://" + place.Addr, "--advertise-client-urls", "http://" + place.Addr,
			"--listen-client-http-urls", "http://" + place.HTTP,
			"--listen-peer-urls", "http://" + place.Bus, "--initial-advertise-peer-urls", "http://" + place.Bus,
		}
		n := harness.NewProcess(place.Name, place.Addr, home, e.program, slices.Concat(flags, etcdFlags)...)
		err = errors.Join(os.MkdirAll(home, 0o700), n.Start())
		if err != nil {
			return err
		}
		e.processes = append(e.processes, n)
	}
	return nil
}

func (e *etcd) Leader() (addr string, err error) {
	err = wait.Within(wait.Timeout, func() error {
		addr = ""
		for _, n := range e.processes {
			if !n.Running() {
				return wait.GiveUp(fmt.Errorf("%s has ended:\n%s", n, n.Log()))
			}
			leads, err := memberLeads(n.Addr)
			if err != nil {
				return err
			}
			if leads {
				addr = n.Addr
			}
		}
		if addr == "" {
			return errors.New("no leader")
		}
		return nil
	})
	return addr, err
}

// memberLeads reports whether a member is the leader. It fails unless the member knows of three voters.
func memberLeads(addr string) (bool, error) {
	c, err := dialGRPC(addr)
	if err != nil {
		return false, err
	}
	defer c.Close()
	list, err := c.invoke("/etcdserverpb.Cluster/MemberList", nil)
	if err != nil {
		return false, err
	}
	voters := slices.DeleteFunc(fields(list, listMembers), func(member []byte) bool { return field(member, memberIsLearner) != nil })
	if len(voters) != 3 {
		return false, fmt.Errorf("%d voting members, not 3", len(voters))
	}
	status, err := c.invoke("/etcdserverpb.Maintenance/Status", nil)
	if err != nil {
		return false, err
	}
	return bytes.Equal(field(status, statusLeader), field(status, responseHeader, headerMember)), nil
}

// Setups multiplexes separate calls too, as etcd's own client does.
func (e *etcd) Setups(addr string, l Load) []Setup {
	return setups(l, true, func() (conn, error) { return dialEtcd(addr, l.Style) }, 1, 2)
}

func (e *etcd) Close() {
	e.processes.Close()
	if e.ports != nil {
		e.ports.Close()
	}
}
