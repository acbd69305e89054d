// Package durable runs the stores that acknowledge a write only when it is on two disks, as Holdfast does, and loads them
// with the requests of an Express application. Its clients speak the wire protocols themselves, so that they are
// equally light: they share the processors with the servers.
//
//   - load.go: the requests, which are the same for every store
//   - redis.go, nodelay_*.go, redis_conn.go: Redis and Valkey with WAITAOF; the client also serves Holdfast
//   - postgres.go, postgres_account.go, postgres_conn.go: PostgreSQL with a synchronous standby
//   - etcd.go, etcd_conn.go, grpc.go: etcd
//
// The stores run without their periodic maintenance, which favours them and keeps an idle one from disturbing another.
package durable

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"

	"holdfast/test/kit/harness"
)

// Store is a replicated store whose servers listen on loopback and end with this process.
type Store interface {
	// Start starts the servers, with their data in dir, and stores so many Express sessions.
	Start(dir string, sessions int) error

	// Leader returns the address for clients, or an error if the servers would not put a write on two disks.
	Leader() (string, error)

	// Setups returns the clients among which is the one that the store serves best. Which that is depends on the machine.
	Setups(addr string, l Load) []Setup

	// PIDs returns the processes of the servers.
	PIDs() []int

	// Close ends the servers, also after a failed Start.
	Close()
}

// Peer is a store that `scripts/deps bench` installs.
type Peer struct {
	Name    string
	program string
	store   func(program string) Store
}

// Peers returns the stores that give Holdfast's guarantee.
func Peers() []Peer {
	deps := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "holdfast-deps")
	postgresDeps := deps
	if os.Geteuid() == 0 {
		postgresDeps = "/var/cache/holdfast-deps" // where the user nobody can read it
	}
	return []Peer{
		{"Valkey", deps + "/valkey-9/bin/valkey-server", newRedis},
		{"Redis", deps + "/redis-8/bin/redis-server", newRedis},
		{"PostgreSQL", postgresDeps + "/postgresql-18/bin/postgres", newPostgres},
		{"etcd", deps + "/etcd-3.7/bin/etcd", newEtcd},
	}
}

// Find returns the peer's store, not yet started, and its version.
func (p Peer) Find() (s Store, version string, err error) {
	out, err := exec.Command(p.program, "--version").Output()
	if err != nil {
		return nil, "", fmt.Errorf("%s is not installed; run `scripts/deps bench`: %w", p.Name, err)
	}
	return p.store(p.program), string(regexp.MustCompile(`\d+(\.\d+)+`).Find(out)), nil
}

// processes are the servers of a store.
type processes []*harness.Node

func (p processes) PIDs() (pids []int) {
	for _, n := range p {
		pids = append(pids, n.PID())
	}
	return pids
}

func (p processes) Close() {
	for _, n := range p {
		n.Kill()
	}
}
