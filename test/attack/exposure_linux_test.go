package attack_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"holdfast/test/internal/host"
	"holdfast/test/kit/account"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// deployment is a documented way to start Holdfast, without any option that hardens it.
type deployment struct {
	name  string
	hosts int

	// start starts the servers. It returns the owner's redis-cli for the first host, and the password of "default".
	start func(s *site) (cli, password string)

	ownerWays   string // the probes that must show the mark to the owner, which proves that they work
	isContainer bool   // each host is a container, inside which every account is admitted
	isPublished bool   // the outside host stands for Docker's proxy, which publishes the ports on loopback
}

const ownersPassword = "the-owners-password"

var deployments = []deployment{
	{name: "no flags", hosts: 1, ownerWays: "resp bus files", start: func(s *site) (string, string) {
		s.serve(s.hosts[0], "holdfast")
		return "redis-cli", "none"
	}},
	{name: "only a password", hosts: 1, ownerWays: "resp bus files", start: func(s *site) (string, string) {
		s.serve(s.hosts[0], "HOLDFAST_REQUIREPASS="+ownersPassword+" holdfast")
		return "REDISCLI_AUTH=" + ownersPassword + " redis-cli", ownersPassword
	}},
	{name: "local up", hosts: 1, ownerWays: "resp http files", start: startLocal},
	{name: "three hosts and an agent with flags", hosts: 3, ownerWays: "resp http files", start: startWithFlags},
	{name: "init", hosts: 3, ownerWays: "resp resp+tls https files", start: startFromInit},
	{name: "scheduled backups", hosts: 1, ownerWays: "resp http bus files", start: startWithBackups},
	{name: "image", hosts: 1, ownerWays: "resp http files", isContainer: true, start: startImage},
	{name: "Compose", hosts: 3, ownerWays: "resp http files", isContainer: true, isPublished: true, start: startCompose},
}

// Under default settings, neither an unrelated account nor another host gets at a session, by any socket or file.
func TestExposure(t *testing.T) {
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.expose(t)
		})
	}
}

func (d deployment) expose(t *testing.T) {
	s := newSite(t, d.hosts)
	cli, password := d.start(s)
	s.await(s.hosts[0], ownerID, cli+" MSET sess:known "+mark+" sess:"+mark+" {}", "OK")
	sockets := map[*host.Host][]string{}
	var public []string
	for _, h := range s.hosts {
		local, remote := s.listening(h)
		sockets[h], public = local, append(public, remote...)
	}

	// The visitors come at the same time, because each waits for the delayed answers to its made-up password.
	var visits sync.WaitGroup
	for _, h := range s.hosts {
		visits.Go(func() {
			s.visitAsStranger("unrelated account on "+h.Name, h, func(v *visitor) {
				v.tryFiles()
				if !d.isContainer {
					v.trySockets(sockets[h])
					v.tryJoining(sockets[h])
				}
			})
		})
	}
	s.visitAsStranger("another host", s.outside, func(v *visitor) {
		if !d.isPublished {
			v.trySockets(public)
		}
		v.tryJoining(public)
	})
	visits.Wait()
	if t.Failed() { // a stranger's node may have cost the cluster its majority
		return
	}
	if forged, err := s.output(s.hosts[0], ownerID, cli+" EXISTS forged"); forged != "0" {
		t.Errorf("a stranger may have written a key: EXISTS says %s, %v", forged, err)
	}

	if d.isContainer {
		s.await(s.hosts[0], strangerID, cli+" GET sess:known", mark)
		s.await(s.hosts[0], strangerID, "redis-cli -s agent.sock GET sess:known", mark)
	}
	for _, h := range s.hosts {
		if d.isPublished {
			s.await(s.outside, strangerID, "redis-cli -h "+h.IP+" GET sess:known", mark)
		}
	}
	checkProbes(s.visitor(s.hosts[0], ownerID, password), sockets[s.hosts[0]], strings.Fields(d.ownerWays))
}

// visitAsStranger runs a subtest that fails if an unrelated account on a host gets in.
func (s site) visitAsStranger(name string, h *host.Host, try func(*visitor)) {
	s.t.Run(name, func(t *testing.T) {
		s.t = t
		v := s.visitor(h, strangerID, "made-up")
		try(v)
		for way, places := range v.found {
			t.Errorf("the stranger gets in by %s, at %d places such as %s", way, len(places), places[0])
		}
	})
}

// checkProbes requires that the owner sees the mark in each of the ways.
func checkProbes(owner *visitor, sockets, ways []string) {
	wait.For(owner.t, func() error { // a follower may lag
		owner.trySockets(sockets)
		owner.tryFiles()
		for _, way := range ways {
			if way != "bus" && owner.found[way] == nil {
				return fmt.Errorf("the probe %s does not show the mark even to the owner, who sees it by %q", way, owner.found)
			}
		}
		return nil
	})
	if slices.Contains(ways, "bus") {
		owner.tryJoining(sockets)
	}
}

func startLocal(s *site) (cli, password string) {
	h := s.hosts[0]
	s.t.Cleanup(func() { s.run(h, "holdfast local down") })
	// Earlier releases have left a directory and logs that everybody can read.
	s.run(h, "sh -c 'mkdir data && touch data/n1.log'")
	s.run(h, "holdfast local up")
	s.run(h, "holdfast local agent")
	return "redis-cli -p 7000", "none"
}

func startWithFlags(s *site) (cli, password string) {
	const hosts = "10.0.0.1,10.0.0.2,10.0.0.3"
	for _, h := range s.hosts {
		s.serve(h, fmt.Sprintf("HOLDFAST_REQUIREPASS=%s holdfast --id %s --dir %[2]s --listen :6379 --http :8080 --sentinel-listen :26379 "+
			"--join %s --secret-file secret", ownersPassword, h.Name, hosts))
	}
	s.serve(s.hosts[0], "HOLDFAST_PASSWORD="+ownersPassword+" holdfast agent --nodes "+hosts+
		" --listen :6380 --unix-socket $PWD/agent.sock --http :8081 --sentinel-listen :26380")
	return "redis-cli -p 6380", ownersPassword
}

// startFromInit runs the folders of init in place, with the agent beside the first node.
func startFromInit(s *site) (cli, password string) {
	s.run(s.hosts[0], "holdfast init --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --out shop")
	for _, h := range s.hosts {
		folder := filepath.Join(s.dir, "shop", h.IP)
		s.run(h, fmt.Sprintf("sed -i s,/etc/holdfast,%s, %[1]s/holdfast.conf", folder))
		s.serve(h, "holdfast --config "+folder+"/holdfast.conf --dir "+h.Name)
	}
	s.serve(s.hosts[0], "holdfast agent --config shop/application/agent.conf --listen 127.0.0.1:6380 --unix-socket $PWD/agent.sock")
	text, err := os.ReadFile(filepath.Join(s.dir, "shop/private/default.password"))
	must(s.t, err)
	return "redis-cli -p 6380", strings.TrimSpace(string(text))
}

func startWithBackups(s *site) (cli, password string) {
	h := s.hosts[0]
	s.run(h, "mkdir backups")
	s.run(h, "holdfast backups keygen backup.key")
	s.serve(h, "holdfast --http :8080 --backup-to $PWD/backups --backup-key-file backup.key")
	wait.Until(s.t, "a scheduled backup", func() bool {
		return slices.ContainsFunc(filesIn(filepath.Join(s.dir, "backups")), func(file string) bool { return strings.HasSuffix(file, ".age") })
	})
	s.await(h, ownerID, "redis-cli SET sess:known "+mark, "OK")
	s.run(h, "holdfast backup by-hand.rdb")
	s.run(h, "holdfast debug")
	return "redis-cli", "none"
}

func readSource(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(harness.Root(), name))
	must(t, err)
	return string(text)
}

// imageVariables returns the variables that the Dockerfile sets, with dir in place of the volume.
func imageVariables(t *testing.T, dir string) string {
	line := regexp.MustCompile(`(?m)^ENV (HOLDFAST_.*)`).FindStringSubmatch(readSource(t, "Dockerfile"))[1]
	return strings.ReplaceAll(line, "/data", dir)
}

// startImage runs a node and a sidecar in one pod.
func startImage(s *site) (cli, password string) {
	variables := imageVariables(s.t, "data")
	s.serve(s.hosts[0], variables+" holdfast")
	s.serve(s.hosts[0], variables+" holdfast agent --nodes 127.0.0.1 --listen 127.0.0.1:6380 --unix-socket $PWD/agent.sock")
	return "redis-cli", "none"
}

// startCompose runs the nodes of docker-compose.yml, and its agent beside the first. A shell expands the variables.
func startCompose(s *site) (cli, password string) {
	var file struct {
		Services map[string]struct {
			Command     string
			Environment map[string]string
		}
	}
	must(s.t, yaml.Unmarshal([]byte(readSource(s.t, "docker-compose.yml")), &file))
	inSite := strings.NewReplacer("n1,n2,n3", "10.0.0.1,10.0.0.2,10.0.0.3", "n1:", "10.0.0.1:", "n2:", "10.0.0.2:", "n3:", "10.0.0.3:",
		"/secret/", "$PWD/", "/data/", "$PWD/")
	start := func(h *host.Host, name, flags string) {
		line := imageVariables(s.t, name)
		for variable, value := range file.Services[name].Environment {
			line += " " + variable + "=" + value
		}
		s.serve(h, inSite.Replace(line+" holdfast "+file.Services[name].Command)+flags)
	}
	for _, h := range s.hosts {
		start(h, h.Name, "")
	}
	start(s.hosts[0], "agent", " --listen 127.0.0.1:6380 --http 127.0.0.1:8081") // the node has the usual ports
	return "redis-cli", "none"
}

// A node without a secret tells nothing to another account that listens at a member's address.
func TestBusDialsOnlyItsOwnAccount(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	var l net.Listener
	must(t, account.Run(s.as(s.hosts[0], strangerID), func() (err error) {
		l, err = net.Listen("tcp", "127.0.0.1:16400")
		return err
	}))
	defer l.Close()
	s.serve(s.hosts[0], "holdfast --join 127.0.0.1:16400")
	nc, err := l.Accept()
	must(t, err)
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(wait.Timeout))
	if got, _ := io.ReadAll(nc); len(got) > 0 {
		t.Errorf("the stranger receives %q", got)
	}
}

func TestSystemThatCannotTellAccountsApart(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	h := s.hosts[0]
	node := s.start(h, blinded(s.command(ownerID, "holdfast")))
	node.await(t, "cannot tell local accounts apart")
	s.await(h, strangerID, "redis-cli SET sess:known "+mark, "OK")
	s.visitAsStranger("bus", h, func(v *visitor) { v.tryJoining([]string{"127.0.0.1:16379"}) })
	if !t.Failed() {
		node.await(t, "admits no other")
	}
}

// An ACL user without a password is no credential, even while the default user has one.
func TestUserWithoutPasswordStaysLocal(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	h := s.hosts[0]
	s.serve(h, "HOLDFAST_REQUIREPASS="+ownersPassword+" holdfast --listen :6379")
	s.await(h, ownerID, "REDISCLI_AUTH="+ownersPassword+" redis-cli ACL SETUSER anybody on nopass +@all", "OK")
	s.await(h, ownerID, "redis-cli AUTH anybody x", "OK")
	for _, from := range []*host.Host{h, s.outside} {
		if got, _ := s.output(from, strangerID, "redis-cli -h "+h.IP+" AUTH anybody x"); !strings.HasPrefix(got, "DENIED") {
			t.Errorf("a stranger on %s gets %q", from.Name, got)
		}
	}
}
