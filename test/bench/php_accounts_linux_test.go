//go:build long

package main

import (
	"bufio"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// phpWorker reads lines with an agent's address and a kind of page. For each, it serves such pages for 100 ms, each on a
// new connection, and prints their number and the nanoseconds. Its argument is the session id.
const phpWorker = `
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');
ini_set('session.save_handler', 'redis');
while (fscanf(STDIN, '%s %s', $address, $kind)) {
    $saves = $kind == 'save';
    ini_set('session.save_path', "tcp://$address?read_timeout=12");
    ini_set('redis.session.locking_enabled', $saves ? '1' : '0');
    for ($pages = 0, $began = hrtime(true); hrtime(true) < $began + 100e6; $pages++) {
        session_id($argv[1]);
        session_start(['read_and_close' => !$saves]) or exit(1);
        if ($saves) {
            $_SESSION['views'] = ($_SESSION['views'] ?? 0) + 1;
            session_write_close() or exit(1);
        } elseif (!isset($_SESSION['views'])) {
            exit(1);
        }
    }
    fprintf(STDOUT, "%d %d\n", $pages, hrtime(true) - $began);
}`

// phpSide is an agent under comparison, and what it has served.
type phpSide struct {
	name  string
	agent *harness.Node
	pages int
	rates []float64 // pages per second in each round
}

// PHP connects for each page, so it pays for the lookup of its account each time. The pages do nothing else.
func TestPHPUnderNamedAccount(t *testing.T) {
	need.Root(t)
	need.Success(t, "php", "--ri", "redis")
	account, err := user.Lookup("www-data")
	need.Met(t, "the account www-data", err)
	uid, _ := strconv.Atoi(account.Uid)
	release, err := harness.BuildRelease(harness.Format8Release)
	need.Met(t, "the release 0.6.0", err)
	binary, err := harness.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	before, now := startPHPCluster(t, release), startPHPCluster(t, binary)
	sides := []*phpSide{
		{name: "0.6.0", agent: startPHPAgent(t, before, release, 1)},
		{name: "local-users all", agent: startPHPAgent(t, now, binary, 1, "--local-users", "all")},
		{name: "local-users www-data", agent: startPHPAgent(t, now, binary, 2, "--local-users", "www-data")},
	}
	var workers []*bufio.ReadWriter
	for i := range 8 {
		workers = append(workers, startPHPWorker(t, uid, i))
	}
	rounds := harness.Setting(t, "HOLDFAST_ROUNDS", 300, strconv.Atoi)
	for _, kind := range []string{"save", "read"} {
		began := map[*phpSide]time.Duration{}
		for _, side := range sides {
			side.serve(t, workers, kind) // to warm up
			side.pages, side.rates = 0, nil
			began[side], _ = harness.CPU(side.agent.PID())
		}
		for round := range rounds {
			for i := range sides {
				sides[(round+i)%len(sides)].serve(t, workers, kind)
			}
		}
		for _, side := range sides {
			cpu, _ := harness.CPU(side.agent.PID())
			t.Logf("%s, %-20s %5.0f pages/s, %.1f %% of 0.6.0 (%.1f %% in the median round), %3.0f µs of the agent per page", kind, side.name,
				side.rate(), 100*side.rate()/sides[0].rate(), 100*side.medianRatio(sides[0]), float64((cpu-began[side]).Microseconds())/float64(side.pages))
		}
		if ratio := sides[2].rate() / sides[0].rate(); ratio < 0.95 {
			need.TooSlow(t, "pages that %s keep %.1f %% of their rate, want 95 %%", kind, 100*ratio)
		}
	}
}

func startPHPCluster(t *testing.T, binary string) *harness.Cluster {
	c, err := harness.New(harness.Config{Binary: binary, Dir: t.TempDir()})
	if err == nil {
		t.Cleanup(c.Close)
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// startPHPAgent starts an agent, and waits until it uses the leader, so that all agents have the same path.
func startPHPAgent(t *testing.T, c *harness.Cluster, binary string, i int, flags ...string) *harness.Node {
	agent, err := c.StartAgentOf(binary, i, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { agent.Kill() })
	wait.Until(t, "the agent to use the leader", func() bool {
		leader, _ := c.Leader()
		used, err := c.UsedBy(agent)
		return err == nil && used == leader
	})
	return agent
}

// startPHPWorker returns the output and the input of a new phpWorker.
func startPHPWorker(t *testing.T, uid, number int) *bufio.ReadWriter {
	php := exec.Command("php", "-r", phpWorker, fmt.Sprint("worker", number))
	php.Dir = "/"
	php.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}}
	in, errIn := php.StdinPipe()
	out, errOut := php.StdoutPipe()
	if err := errors.Join(errIn, errOut, php.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		php.Wait()
	})
	return bufio.NewReadWriter(bufio.NewReader(out), bufio.NewWriter(in))
}

// serve runs one round.
func (s *phpSide) serve(t *testing.T, workers []*bufio.ReadWriter, kind string) {
	for _, worker := range workers {
		fmt.Fprintln(worker, s.agent.Addr, kind)
		worker.Flush()
	}
	rate := 0.0
	for _, worker := range workers {
		var pages int
		var took time.Duration
		line, _ := worker.ReadString('\n')
		if _, err := fmt.Sscan(line, &pages, &took); err != nil {
			t.Fatalf("%s: PHP prints %q", s.name, line)
		}
		s.pages += pages
		rate += float64(pages) / took.Seconds()
	}
	s.rates = append(s.rates, rate)
}

// rate returns the mean of the rounds.
func (s *phpSide) rate() (mean float64) {
	for _, rate := range s.rates {
		mean += rate / float64(len(s.rates))
	}
	return mean
}

func (s *phpSide) medianRatio(to *phpSide) float64 {
	var ratios []float64
	for round, rate := range s.rates {
		ratios = append(ratios, rate/to.rates[round])
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}
