package durable

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// postgresSettings keep the table in memory, and put off checkpoints and vacuums. Without a checkpoint, no update has to
// log a whole page.
var postgresSettings = []string{
	"listen_addresses=127.0.0.1", "unix_socket_directories=", "dynamic_shared_memory_type=mmap", "max_connections=400",
	"synchronous_commit=on", "synchronous_standby_names=standby",
	"wal_buffers=64MB", "max_wal_size=1TB", "checkpoint_timeout=1d", "autovacuum=off", "bgwriter_lru_maxpages=0",
	"track_activities=off", "track_counts=off", "update_process_title=off", "plan_cache_mode=force_generic_plan",
}

// The table leaves room in each page and has no index on the expiry, so that a save is a heap-only update.
const (
	createTable = `CREATE TABLE sessions (id text COLLATE "C" NOT NULL, data bytea NOT NULL, expires timestamptz NOT NULL DEFAULT now() + '1 day')
		WITH (fillfactor = 70, toast_tuple_target = 8160)`
	prepareStatements = `PREPARE read (text) AS SELECT data FROM sessions WHERE id = $1 AND expires > now();
		PREPARE save (text, bytea) AS UPDATE sessions SET data = $2, expires = now() + '1 day' WHERE id = $1`
)

// postgres is a primary and one synchronous standby.
type postgres struct {
	bin      string
	password string           // keeps the machine's other users out
	ports    *harness.Cluster // never started
	servers  []*exec.Cmd
	admin    *postgresConn // to the primary
}

func newPostgres(program string) Store {
	return &postgres{bin: filepath.Dir(program), password: rand.Text()}
}

func (p *postgres) Start(dir string, count int) (err error) {
	p.ports, err = harness.New(harness.Config{Nodes: 2})
	if err != nil {
		return err
	}
	a, err := newAccount(dir, p.bin, p.password)
	if err != nil {
		return err
	}
	err = a.run("initdb", "--pgdata", "primary", "--username", postgresUser, "--auth", "password", "--pwfile", passwordFile, "--no-data-checksums", "--no-sync")
	if err != nil {
		return err
	}
	buffers := fmt.Sprintf("shared_buffers=%dMB", 128+count/500)
	p.admin, err = p.serve(a, "primary", buffers)
	if err != nil {
		return err
	}
	err = p.startStandby(a, buffers)
	if err != nil {
		return err
	}
	return p.fill(count)
}

// serve starts the next server, and returns a connection to it.
func (p *postgres) serve(a *account, name, buffers string) (c *postgresConn, err error) {
	addr := p.ports.Nodes[len(p.servers)].Addr
	_, port, _ := net.SplitHostPort(addr)
	args := []string{"-D", name, "-p", port}
	for _, setting := range slices.Concat(postgresSettings, []string{buffers}) {
		args = append(args, "-c", setting)
	}
	log, err := os.Create(filepath.Join(a.dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	server := a.command("postgres", args...)
	server.Stderr = log
	err = server.Start()
	if err != nil {
		return nil, err
	}
	p.servers = append(p.servers, server)
	err = wait.Within(wait.Timeout, func() (err error) {
		c, err = dialPostgres(addr, p.password)
		return err
	})
	if err != nil {
		logged, _ := os.ReadFile(log.Name())
		return nil, fmt.Errorf("the %s does not serve: %w\n%s", name, err, logged)
	}
	return c, nil
}

func (p *postgres) startStandby(a *account, buffers string) error {
	host, port, _ := net.SplitHostPort(p.ports.Nodes[0].Addr)
	primary := fmt.Sprintf("host=%s port=%s user=%s application_name=standby", host, port, postgresUser)
	err := a.run("pg_basebackup", "--dbname", primary, "--pgdata", "standby", "--write-recovery-conf", "--checkpoint", "fast", "--no-sync")
	if err != nil {
		return err
	}
	c, err := p.serve(a, "standby", buffers)
	if err != nil {
		return err
	}
	c.Close()
	return wait.Within(wait.Timeout, func() error {
		_, err := p.Leader()
		return err
	})
}

func (p *postgres) fill(count int) error {
	_, err := p.admin.query(createTable)
	if err != nil {
		return err
	}
	c := p.admin
	c.out = appendMessage(c.out[:0], 'Q', "COPY sessions (id, data) FROM STDIN (FORMAT binary)\x00")
	c.out = appendMessage(c.out, 'd', "PGCOPY\n\xff\r\n\x00", "\x00\x00\x00\x00", "\x00\x00\x00\x00") // without flags and extensions
	sized := func(s string) string { return string(binary.BigEndian.AppendUint32(nil, uint32(len(s)))) + s }
	for i := range count {
		c.out = appendMessage(c.out, 'd', "\x00\x02", sized(sessions.Express.Key(i)), sized(sessions.Express.Value(i, 0)))
		if len(c.out) > 1<<20 {
			_, err = c.Write(c.out)
			if err != nil {
				return err
			}
			c.out = c.out[:0]
		}
	}
	c.out = appendMessage(c.out, 'c') // CopyDone
	_, err = c.exchange()
	for _, sql := range []string{
		"SET maintenance_work_mem = '512MB'; ALTER TABLE sessions ADD PRIMARY KEY (id)",
		"VACUUM (FREEZE, ANALYZE, BUFFER_USAGE_LIMIT 0) sessions",
		"SET synchronous_commit = remote_apply; CREATE EXTENSION pg_prewarm; SELECT pg_prewarm('sessions') + pg_prewarm('sessions_pkey')",
	} {
		if err == nil {
			_, err = c.query(sql)
		}
	}
	return err
}

func (p *postgres) Leader() (string, error) {
	rows, err := p.admin.query(`SELECT concat_ws(' ', state, sync_state, current_setting('fsync'), reset_val)
		FROM pg_stat_replication, pg_settings WHERE name = 'synchronous_commit'`)
	if err == nil && !slices.Equal(rows, []string{"streaming sync on on"}) {
		err = fmt.Errorf("no synchronous standby: state, sync_state, fsync and synchronous_commit are %q", rows)
	}
	return p.ports.Nodes[0].Addr, err
}

// Setups has small pools, because each connection is a process. With commit_delay, more commits share an fsync.
func (p *postgres) Setups(addr string, l Load) (all []Setup) {
	connections, delays := []int{20, 50, 100}, []int{0, 200}
	if l.Style == Batched {
		connections, delays = []int{1, 2, 4}, []int{0}
	}
	for _, micros := range delays {
		settings := fmt.Sprintf("SET commit_delay = %d", micros)
		for _, s := range setups(l, false, func() (conn, error) { return p.dial(addr, settings) }, connections...) {
			s.note = fmt.Sprintf(", commit_delay %d µs", micros)
			s.warmUp = mapTable
			all = append(all, s)
		}
	}
	return all
}

func (p *postgres) dial(addr, settings string) (conn, error) {
	c, err := dialPostgres(addr, p.password)
	if err != nil {
		return nil, err
	}
	_, err = c.query(prepareStatements + ";" + settings)
	if err != nil {
		c.Close()
	}
	return c, err
}

// mapTable has the process of a connection map the table's shared memory, or it would take a page fault for most
// requests. A sample suffices, because a fault also maps the neighbouring pages.
func mapTable(c conn) error {
	_, err := c.(*postgresConn).query("SELECT count(*) FROM sessions TABLESAMPLE SYSTEM (30)")
	return err
}

func (p *postgres) PIDs() (pids []int) {
	for _, server := range p.servers {
		pid := server.Process.Pid
		pids = append(pids, pid)
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
		for _, child := range strings.Fields(string(children)) {
			pid, _ = strconv.Atoi(child)
			pids = append(pids, pid)
		}
	}
	return pids
}

func (p *postgres) Close() {
	if p.admin != nil {
		p.admin.Close()
	}
	for _, server := range p.servers {
		server.Process.Signal(syscall.SIGQUIT)
		server.Wait()
	}
	if p.ports != nil {
		p.ports.Close()
	}
}
