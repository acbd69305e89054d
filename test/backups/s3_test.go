//go:build long

package backups

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"holdfast/test/internal/sessions"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

const s3Secret = "the-secret-access-key"

// s3Server is rclone, which keeps each object as a file below root.
type s3Server struct {
	*harness.Node
	root string
}

func (s s3Server) start(t *testing.T, secret string) {
	t.Helper()
	s.Flags = []string{"serve", "s3", s.root, "--addr", s.Addr, "--auth-key", "holdfast-tests," + secret, "--config", ""}
	check(t, s.Start())
	wait.For(t, func() error {
		conn, err := net.Dial("tcp", s.Addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func (s s3Server) files() []string {
	files, _ := filepath.Glob(filepath.Join(s.root, "bucket", "shop", "holdfast-*"))
	return files
}

// clusterWithS3 returns a cluster that is not started, its running S3 server, and its age key.
func clusterWithS3(t *testing.T, flags ...string) (c *harness.Cluster, s3 s3Server, key string) {
	rclone, dir := filepath.Join(suite.Installed(t, "rclone"), "bin", "rclone"), t.TempDir()
	c, err := harness.New(harness.Config{Binary: suite.Binary, Dir: dir, Flags: flags})
	check(t, err)
	s3 = s3Server{harness.NewProcess("rclone", fmt.Sprintf("127.0.0.1:%d", c.Base+1008), dir, rclone), filepath.Join(dir, "s3")}
	t.Cleanup(func() { s3.Kill() })
	suite.EndsWith(t, c)
	identity, err := age.GenerateHybridIdentity()
	check(t, err, os.MkdirAll(filepath.Join(s3.root, "bucket"), 0o700))
	check(t, os.WriteFile(filepath.Join(dir, "age.key"), []byte(identity.String()+"\n"), 0o600))
	s3.start(t, s3Secret)
	setEnv(c, "AWS_ACCESS_KEY_ID=holdfast-tests", "AWS_SECRET_ACCESS_KEY="+s3Secret, "HOLDFAST_BACKUP_S3_ENDPOINT=http://"+s3.Addr,
		"HOLDFAST_BACKUP_KEY_FILE="+filepath.Join(dir, "age.key"))
	return c, s3, identity.String()
}

func destroy(t *testing.T, nodes ...*harness.Node) {
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range nodes {
		check(t, os.RemoveAll(n.Dir))
	}
}

// awaitBackup waits until a backup that began after the call counts.
func awaitBackup(t *testing.T, n *harness.Node) {
	t.Helper()
	now := float64(time.Now().Unix())
	awaitBackupMetric(t, n, "last_success_timestamp_seconds", func(at float64) bool { return at > now+1 })
	awaitBackupMetric(t, n, "failed", func(failed float64) bool { return failed == 0 })
}

func logsOf(c *harness.Cluster) (all string) {
	for _, n := range c.Nodes {
		all += n.Log()
	}
	return all
}

func describeState(t *testing.T, n *harness.Node) (state string) {
	for _, command := range []string{"DEBUG DIGEST", "ACL LIST", "POLICY LIST", "CONFIG GET maxmemory-policy", "SESSION COUNT " + someUser, "SESSION CHECK"} {
		state += fmt.Sprintln(suite.MustDo(t, n, strings.Fields(command)...))
	}
	return state
}

// someUser has sessions among those of fillSessions.
var someUser = sessions.Express.User(7)

func fillSessions(t *testing.T, n *harness.Node, count int) {
	check(t, sessions.Express.Populate(n, count))
}

func TestBackupsToS3(t *testing.T) {
	const every = 3 * time.Second
	c, s3, key := clusterWithS3(t, "--backup-to", "s3://bucket/shop", "--backup-every", every.String(), "--backup-keep", "3")
	check(t, c.Start())
	first := c.Nodes[0]
	fillSessions(t, first, 1000)
	suite.MustDo(t, first, "ACL", "SETUSER", "app", "on", ">app-password", "~*", "&*", "+@all", "-@admin")
	suite.MustDo(t, first, "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
	agent := suite.StartAgent(t, c, 1, "--user", "app", "--password", "app-password")
	client := suite.DialNode(t, agent)
	suite.Do(t, client, "SET", "visits", "41")

	t.Log("failovers and retention")
	for range 2 {
		leader, err := c.Leader()
		check(t, err)
		awaitBackup(t, leader)
		check(t, leader.Kill())
		awaitBackup(t, c.Others(leader)[0])
		check(t, c.Start())
	}
	intervals := map[time.Time]string{}
	for _, found := range regexp.MustCompile(`"backup verified","file":"([^"]*-(\d{8}T\d{6}Z)-[^"]*)"`).FindAllStringSubmatch(logsOf(c), -1) {
		at, err := time.Parse("20060102T150405Z", found[2])
		if other := intervals[at.Truncate(every)]; err != nil || other != "" && other != found[1] {
			t.Errorf("two backups in one interval: %s and %s (%v)", other, found[1], err)
		}
		intervals[at.Truncate(every)] = found[1]
	}
	wait.For(t, func() error {
		if files := slices.DeleteFunc(s3.files(), func(f string) bool { return strings.Contains(f, "-0keys") }); len(files) != 3 || len(intervals) < 4 {
			return fmt.Errorf("of %d backups, these are kept: %v", len(intervals), files)
		}
		return nil
	})

	t.Log("the server is down, then refuses, then works")
	check(t, s3.Kill())
	for _, n := range c.Nodes {
		awaitBackupMetric(t, n, "failed", func(failed float64) bool { return failed == 1 })
	}
	s3.start(t, "another-secret-access-key")
	leader, err := c.Leader()
	check(t, err)
	suite.WaitLog(t, leader, "S3 answers 403")
	check(t, s3.Kill())
	s3.start(t, s3Secret)
	awaitBackup(t, first)

	t.Log("all disks are lost, and the nodes wait")
	want := describeState(t, first)
	destroy(t, c.Nodes...)
	good := s3.files()
	check(t, s3.Kill())
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	awaitFinding(t, first, "s3://bucket/shop cannot be read")
	s3.start(t, s3Secret)
	awaitFinding(t, first, "s3://bucket/shop has backups")
	if !slices.Equal(s3.files(), good) || first.Ready() == nil {
		t.Fatalf("a cluster has formed; the bucket had %v, and has %v", good, s3.files())
	}
	destroy(t, c.Nodes...)

	t.Log("a damaged backup is refused")
	latest := good[len(good)-1]
	whole, err := os.ReadFile(latest)
	check(t, err, s3.Kill(), os.WriteFile(latest, whole[:len(whole)/2], 0o600))
	setEnv(c, "HOLDFAST_RESTORE_FROM=s3://bucket/shop")
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	suite.WaitLog(t, first, "restore failed; retrying")
	s3.start(t, s3Secret)
	if status, err := first.Wait(time.Minute); status == 0 || err != nil {
		t.Fatalf("exit status %d, %v", status, err)
	}
	suite.WaitLog(t, first, "The next older backup is s3://bucket/shop/"+filepath.Base(good[len(good)-2]))
	if c.Nodes[1].Ready() == nil || c.Nodes[2].Ready() == nil {
		t.Fatal("a cluster has formed without the backup")
	}

	t.Log("the restore")
	check(t, s3.Kill(), os.WriteFile(latest, whole, 0o600))
	s3.start(t, s3Secret)
	check(t, c.Start())
	wantEnabledByHand(t, first, "app")
	for _, n := range c.Nodes {
		if got := describeState(t, n); got != want {
			t.Errorf("%s has\n%swant\n%s", n.Name, got, want)
		}
	}
	suite.WaitLog(t, first, "logged out since the last restored write")
	suite.WaitLog(t, agent, "switching to it")
	client.SetDeadline(time.Now().Add(time.Minute))
	if got := suite.Do(t, client, "INCR", "visits"); got != int64(42) {
		t.Errorf("the agent's old connection counts %v", got)
	}
	awaitBackup(t, first)

	t.Log("restore-from stays in place through a restart and a lost disk")
	check(t, s3.Kill())
	suite.Do(t, client, "INCR", "visits")
	suite.RestartFull(t, c)
	wait.For(t, func() error {
		text, err := suite.Fetch("http://"+first.HTTP+"/api/v1/cluster", http.StatusOK)
		if !regexp.MustCompile(`"scheduled":\{"at":[1-9]`).MatchString(text) {
			return fmt.Errorf("the console has forgotten the last backup: %v, %s", err, text)
		}
		return nil
	})
	destroy(t, first)
	check(t, c.Start())
	if got := suite.MustDo(t, first, "GET", "visits"); got != "43" {
		t.Errorf("visits is %v", got)
	}
	suite.Agree(t, c)
	for _, secret := range []string{s3Secret, key, "app-password", sessions.Express.Key(0)} {
		if strings.Contains(logsOf(c), secret) {
			t.Errorf("a log has %q", secret)
		}
	}
}

// Nodes are killed at each stage of a restore, while a client asks for the number of keys.
func TestRestoreThroughKills(t *testing.T) {
	const sessions = 50_000
	dir := t.TempDir()
	c := suite.Start(t)
	first, second := c.Nodes[0], c.Nodes[1]
	fillSessions(t, first, sessions)
	suite.MustDo(t, first, "SET", "other", "key")
	want := describeState(t, first)
	check(t, first.Stop(), second.Stop(), c.Nodes[2].Stop())
	setEnv(c, "HOLDFAST_BACKUP_TO="+dir, "HOLDFAST_BACKUP_KEY_FILE=none")
	check(t, c.Start())
	awaitBackupMetric(t, first, "size_bytes", func(size float64) bool { return size > 0 })
	destroy(t, c.Nodes...)

	setEnv(c, "HOLDFAST_RESTORE_FROM="+dir)
	stop, counts := make(chan struct{}), make(chan []any)
	for _, n := range c.Nodes {
		go func() {
			var seen []any
			for {
				select {
				case <-stop:
					counts <- seen
					return
				case <-time.After(20 * time.Millisecond):
				}
				if conn, err := harness.Dial(n.Addr); err == nil {
					conn.SetDeadline(time.Now().Add(30 * time.Second))
					if replies, err := conn.Pipeline([]string{"READONLY"}, []string{"DBSIZE"}); err == nil {
						seen = append(seen, replies[1])
					}
					conn.Close()
				}
			}
		}()
	}
	killAt := func(n *harness.Node, text string, before int) {
		for deadline := time.Now().Add(time.Minute); !strings.Contains(n.Log()[before:], text); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s has not logged %q", n.Name, text)
			}
		}
		check(t, n.Kill())
	}
	secondLog := len(second.Log())
	check(t, second.Start(), c.Nodes[2].Start())
	for _, stage := range []string{`"restoring"`, "backup loaded", "backup stored", "node admitted"} {
		before := len(first.Log())
		check(t, first.Start())
		killAt(first, stage, before)
	}
	check(t, first.Start())
	killAt(second, `"started"`, secondLog)
	check(t, c.Start())
	close(stop)
	for range c.Nodes {
		for _, reply := range <-counts {
			if count, answered := reply.(int64); answered && count != sessions+1 {
				t.Fatalf("a client has seen %d keys", count)
			}
		}
	}
	for _, n := range c.Nodes {
		if got := describeState(t, n); got != want {
			t.Errorf("%s has\n%swant\n%s", n.Name, got, want)
		}
	}

	destroy(t, c.Nodes...)
	setEnv(c, "HOLDFAST_RESTORE_SESSIONS=no")
	check(t, c.Start())
	if got := fmt.Sprint(suite.MustDo(t, second, "KEYS", "*"), suite.MustDo(t, second, "SESSION", "COUNT", someUser)); got != "[other] 0" {
		t.Errorf("without sessions: %.200s", got)
	}
}

// peakMemory returns the highest resident memory of a node in MB since the last call, on Linux.
func peakMemory(t *testing.T, n *harness.Node) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	check(t, err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte("5"), 0))
	kb, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	return kb * 1024 / 1e6
}

// The figures of docs/measurements.md: an encrypted backup to S3, and a new cluster from it.
func TestBackupOfAMillionSessions(t *testing.T) {
	c, s3, _ := clusterWithS3(t, "--backup-to", "s3://bucket/shop", "--backup-every", "1d")
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, "--backup-to=")
	}
	check(t, c.Start())
	s3.Kill() // so the day's backup is not made before the sessions exist
	for _, n := range c.Nodes {
		n.Flags = n.Flags[:len(n.Flags)-1]
	}
	suite.RestartFull(t, c)
	fillSessions(t, c.Nodes[0], 1_000_000)
	want := describeState(t, c.Nodes[0])
	leader, err := c.Leader()
	check(t, err)
	next := c.Others(leader)[0]
	suite.Agree(t, c)
	suite.WaitSaved(t, next)
	check(t, leader.Pause()) // it must not be the one to find the server
	s3.start(t, s3Secret)
	before := map[*harness.Node]int{}
	for _, n := range c.Others(leader) {
		peakMemory(t, n)
		before[n] = peakMemory(t, n)
	}
	began := time.Now()
	awaitLong := func(done func() bool) {
		for deadline := time.Now().Add(10 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("not done after ten minutes")
			}
		}
	}
	awaitLong(func() bool { return strings.Contains(logsOf(c), "backup verified") })
	took := time.Since(began)
	next, err = c.Leader(leader)
	check(t, err)
	file, err := os.Stat(s3.files()[0])
	check(t, err)
	t.Logf("backup of %d MB, read back: %.1f s; the leader's memory: %d MB before, %d MB at its peak", file.Size()/1e6, took.Seconds(), before[next], peakMemory(t, next))

	destroy(t, c.Nodes...)
	began = time.Now()
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, "--backup-to=", "--restore-from", "s3://bucket/shop")
		check(t, n.Start())
	}
	check(t, c.WaitReady(10*time.Minute))
	t.Logf("restore, until all are ready: %.1f s; peaks: bootstrapper %d MB, others %d and %d MB; %s", time.Since(began).Seconds(),
		peakMemory(t, c.Nodes[0]), peakMemory(t, c.Nodes[1]), peakMemory(t, c.Nodes[2]), harness.Machine())
	if got := describeState(t, c.Nodes[2]); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
