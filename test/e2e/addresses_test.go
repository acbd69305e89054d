package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// A portLayout is how a node listens.
type portLayout struct {
	tls      string // no, shared, only or separate
	announce string // no, or the port that it announces under another name: listen or tls
	sentinel bool
}

// A portSite is a cluster with all ways into it.
type portSite struct {
	*harness.Cluster
	entrances []entrance
}

// layOut returns a cluster that has yet to start.
func layOut(t *testing.T, mode string, layouts ...portLayout) *portSite {
	t.Helper()
	dir := t.TempDir()
	ca, err := harness.NewCA(dir, "ca")
	must(t, err)
	cert, key, err := ca.Issue(filepath.Join(dir, "node"), "node", time.Hour)
	must(t, err)
	authority, err := os.ReadFile(ca.File)
	must(t, err)
	secure := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "node"}
	secure.RootCAs.AppendCertsFromPEM(authority)

	s := &portSite{Cluster: clusterOf(t, harness.Config{Binary: suite.Binary, Flags: []string{"--cluster-mode", mode}})}
	for i, n := range s.Nodes {
		layout := layouts[i]
		ports := map[string]string{"listen": n.Addr, "tls": n.Addr}
		if layout.tls == "separate" {
			ports["tls"] = fmt.Sprint("127.0.0.1:", s.Base+4+i)
		}
		var ways []entrance
		if layout.tls != "only" {
			ways = append(ways, entrance{server: n, address: n.Addr})
		}
		if layout.tls != "no" {
			n.Flags = append(n.Flags, "--tls-cert", cert, "--tls-key", key)
			ways = append(ways, entrance{server: n, address: ports["tls"], tls: secure})
		}
		if layout.tls == "only" || layout.tls == "separate" {
			n.Flags = append(n.Flags, "--tls-listen", ports["tls"])
		}
		if layout.announce != "no" {
			n.Flags = append(n.Flags, "--announce", strings.Replace(ports[layout.announce], "127.0.0.1", "localhost", 1))
		}
		s.entrances = append(s.entrances, ways...)
		if layout.sentinel {
			address := suite.SentinelAddr(s.Cluster, i+1)
			n.Env = append(n.Env, "HOLDFAST_SENTINEL_LISTEN="+address)
			for _, way := range ways {
				s.entrances = append(s.entrances, entrance{n, address, way.tls, true})
			}
		}
	}
	return s
}

// addAgent needs a node that takes plaintext.
func (s *portSite) addAgent(t *testing.T, mode string) {
	t.Helper()
	socket, sentinel := filepath.Join(t.TempDir(), "s"), suite.SentinelAddr(s.Cluster, 0)
	agent := suite.StartAgent(t, s.Cluster, 1, "--cluster-mode", mode, "--unix-socket", socket, "--sentinel-listen", sentinel)
	s.entrances = append(s.entrances, entrance{agent, agent.Addr, nil, false}, entrance{agent, socket, nil, false}, entrance{agent, sentinel, nil, true})
}

// peers counts the other running servers that have an entrance of the same kind.
func (s *portSite) peers(e entrance) (count int) {
	for _, other := range s.entrances {
		alike := other.tls == e.tls && other.sentinel == e.sentinel && other.isAgent() == e.isAgent()
		if alike && other.server != e.server && other.server.Running() {
			count++
		}
	}
	return count
}

// waitAccurate waits until an entrance names a master and all its peers, and nothing false. It returns the counts of follow.
func (s *portSite) waitAccurate(t *testing.T, e entrance) (named []int) {
	t.Helper()
	wait.For(t, func() (err error) {
		named, err = e.follow()
		if err != nil {
			return err
		}
		byRole := map[string]int{}
		for i, claim := range claims {
			if strings.HasPrefix(claim.command, "SENTINEL") {
				byRole[claim.role] += named[i]
			}
		}
		if byRole["master"] == 0 || byRole["sentinel"] != s.peers(e) {
			return fmt.Errorf("%v names %v, want a master and %d sentinels", e, byRole, s.peers(e))
		}
		return nil
	})
	return named
}

// Whichever way a client has come in, it can connect in that way to each server that it is told of, and finds the role that was
// named. The nodes differ, as they do while a setting is rolled out.
func TestNamedServers(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(need.Seed(t), 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	followed := make([]int, len(claims))
	for round := range need.Count(2, 30) {
		mode := []string{"no", "emulated"}[round%2]
		layouts := []portLayout{
			{pick("shared", "separate"), pick("no", "listen", "tls"), true},
			{pick("no", "only", "separate"), pick("no", "listen", "tls"), random.IntN(2) == 0},
			{pick("no", "shared", "only", "separate"), pick("no", "listen", "tls"), random.IntN(2) == 0},
		}
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Logf("cluster-mode %s, %+v", mode, layouts)
			s := layOut(t, mode, layouts...)
			must(t, s.Start())
			s.addAgent(t, pick("no", "emulated"))
			for _, e := range s.entrances {
				for i, count := range s.waitAccurate(t, e) {
					followed[i] += count
				}
			}
			must(t, s.Nodes[1+random.IntN(2)].Kill())
			for _, e := range s.entrances {
				if e.server.Running() {
					s.waitAccurate(t, e)
				}
			}
		})
	}
	if i := slices.Index(followed, 0); i >= 0 {
		t.Errorf("no reply has matched %v", claims[i])
	}
}

// A subscriber at a Sentinel port hears of a switch, with an address for its kind of connection, and of nothing that applications
// publish.
func TestSentinelPortMessages(t *testing.T) {
	t.Parallel()
	layout := portLayout{"separate", "no", true}
	s := layOut(t, "no", layout, layout, layout)
	must(t, s.Start())
	s.addAgent(t, "no")
	subscribers := map[entrance]*harness.Conn{}
	for _, e := range s.entrances {
		if !e.sentinel {
			continue
		}
		s.waitAccurate(t, e)
		conn, err := e.dial(e.address)
		must(t, err)
		defer conn.Close()
		suite.Do(t, conn, "PSUBSCRIBE", "*")
		subscribers[e] = conn
	}
	master := suite.AgreeOnPlace(t, s.Cluster)
	if got := suite.MustDo(t, master, "PUBLISH", "news", "text"); got != int64(0) {
		t.Errorf("a message has reached %v subscribers", got)
	}
	must(t, master.Stop())
	for e, conn := range subscribers {
		if e.isAgent() || e.server == master {
			continue
		}
		wait.For(t, func() error { // earlier switches may name the stopped node
			message, err := conn.Receive()
			must(t, err)
			words := strings.Fields(strings.Trim(fmt.Sprint(message), "[]"))
			if words[2] != "+switch-master" {
				return fmt.Errorf("%v: got %v", e, message)
			}
			return e.finds(net.JoinHostPort(words[6], words[7]), "master")
		})
	}
}
