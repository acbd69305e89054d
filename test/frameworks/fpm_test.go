//go:build long

package frameworks

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/test/internal/sessions"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
)

const fpmPassword = "the-password"

// PHP-FPM connects for every page, and with phpredis's handler here also logs in. Through an agent it sees no error while the agent's
// node is killed again and again, and neither the nodes' connections nor the agent's files and memory grow. HOLDFAST_FPM says for
// how long. Default: 30s. The test also prints the pages per second of both recipes, beside those on redis-server.
// Both stores hold a million other sessions.
func TestPHPFPM(t *testing.T) {
	duration := harness.Setting(t, "HOLDFAST_FPM", 30*time.Second, time.ParseDuration)
	nodeTLS, agentTLS, err := harness.TLSFlags(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := suite.Start(t, append(nodeTLS, "--requirepass", fpmPassword)...)
	for _, n := range c.Nodes {
		n.Password = fpmPassword
	}
	agent := suite.StartAgent(t, c, 1, append(agentTLS, "--password", fpmPassword)...)
	redis := suite.StartRedis(t)
	for _, store := range []*harness.Node{c.Nodes[0], redis} {
		if err := sessions.PHP.Populate(store, 1_000_000); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes { // on a slow machine, a restart that replays a million logins outlasts the wait for it
		if _, err := n.Do("SAVE"); err != nil {
			t.Fatal(err)
		}
	}
	pools := []fpmPool{
		recipePool(t, "phpredis-on-redis", "phpredis.php", "phpredis.ini", redis, ""),
		recipePool(t, "handler-on-redis", "index.php", "php.ini", redis, ""),
		recipePool(t, "phpredis-on-holdfast", "phpredis.php", "phpredis.ini", agent, ""),
		recipePool(t, "handler-on-holdfast", "index.php", "php.ini", agent, ""),
		recipePool(t, "auth-on-holdfast", "phpredis.php", "phpredis.ini", agent, "&auth="+fpmPassword),
	}
	site := startFPM(t, t.TempDir(), pools, "")
	var all []*browsers
	for _, pool := range pools {
		all = append(all, logInAll(t, site+"/"+pool.name))
	}
	compareRates(t, pools[:4], all)

	var samples []footprint
	killNodes := func() {
		for end := time.Now().Add(duration); (time.Now().Before(end) || len(samples) < 2) && !t.Failed(); {
			victim, err := c.UsedBy(agent)
			if err == nil {
				err = victim.Kill()
			}
			if time.Sleep(3 * time.Second); err == nil {
				err = c.Start()
			}
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(7 * time.Second)
			samples = append(samples, footprintOf(t, c, agent))
		}
	}
	all[3].browse(t, func() { all[4].browse(t, killNodes) })
	t.Logf("after each kill {clients at the nodes, files of the agent, its MiB}: %v", samples)
	for _, now := range samples {
		if now.clients > 3*fpmWorkers || now.files > 7*fpmWorkers || now.mebibytes > 2*samples[0].mebibytes {
			t.Fatalf("the footprint has grown from %v to %v", samples[0], now)
		}
	}
}

// compareRates lets the pools take turns, and logs the pages per second of each, also as a ratio to the first one's in the same round.
func compareRates(t *testing.T, pools []fpmPool, all []*browsers) {
	const rounds = 7
	rates, ratios := make([][]float64, len(pools)), make([][]float64, len(pools))
	for round := range rounds {
		for i := range pools {
			rates[i] = append(rates[i], all[i].browse(t, func() { time.Sleep(time.Second) }))
			ratios[i] = append(ratios[i], rates[i][round]/rates[0][round])
		}
	}
	for i, pool := range pools {
		slices.Sort(rates[i])
		slices.Sort(ratios[i])
		t.Logf("%s: %.0f pages per second, ratio %.2f (%.2f to %.2f)", pool.name, rates[i][rounds/2], ratios[i][rounds/2], ratios[i][0], ratios[i][rounds-1])
	}
}

type footprint struct{ clients, files, mebibytes int }

func footprintOf(t *testing.T, c *harness.Cluster, agent *harness.Node) (f footprint) {
	for _, n := range c.Nodes {
		info, err := n.Info("clients")
		if err != nil {
			t.Error(err)
		}
		clients, _ := strconv.Atoi(info["connected_clients"])
		f.clients += clients
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", agent.PID()))
	if err != nil {
		t.Error(err)
	}
	bytes, err := agent.RSS()
	if err != nil {
		t.Error(err)
	}
	f.files, f.mebibytes = len(files), int(bytes>>20)
	return f
}

// recipePool returns a pool that runs the application of a recipe for PHP, which is a page and a php.ini among its files.
// Options are appended to phpredis's save_path.
func recipePool(t *testing.T, name, page, ini string, store *harness.Node, options string) fpmPool {
	files := suite.FrameworkFiles(t, "PHP")
	_, port, _ := strings.Cut(store.Addr, ":")
	edit := strings.NewReplacer(suite.AgentPort, port, "read_timeout=12", "read_timeout=12"+options)
	return fpmPool{name, edit.Replace(files[page]), edit.Replace(files[ini]) + "display_errors = 1\n"}
}

// browsers are logged in at a page, which counts the visits of each in its session.
type browsers struct {
	page    string
	clients []*http.Client
	visits  []int
}

func logInAll(t *testing.T, page string) *browsers {
	b := &browsers{page: page, visits: make([]int, fpmWorkers)}
	for range fpmWorkers {
		jar, _ := cookiejar.New(nil)
		client := &http.Client{Jar: jar, Transport: &http.Transport{}}
		if got := textOf(client.PostForm(page, url.Values{"user": {"ada"}})); got != "welcome" {
			t.Fatalf("the login at %s says %q", page, got)
		}
		b.clients = append(b.clients, client)
	}
	return b
}

// browse loads the page as fast as it comes while a function runs, and returns the pages per second.
func (b *browsers) browse(t *testing.T, while func()) float64 {
	var over atomic.Bool
	var pages atomic.Int64
	var running sync.WaitGroup
	begun := time.Now()
	for i, client := range b.clients {
		running.Go(func() {
			for ; !over.Load(); pages.Add(1) {
				b.visits[i]++
				if got, want := textOf(client.Get(b.page)), fmt.Sprint("ada ", b.visits[i]); got != want {
					t.Errorf("%s says %.300q, want %q", b.page, got, want)
					return
				}
			}
		})
	}
	while()
	over.Store(true)
	running.Wait()
	return float64(pages.Load()) / time.Since(begun).Seconds()
}

// textOf returns the body of a response, or what went wrong.
func textOf(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}
