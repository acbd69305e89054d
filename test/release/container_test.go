//go:build long && linux

package release

import (
	"os"
	"regexp"

	"holdfast/test/kit/need"
)

// testContainer follows the recipe for an application in a container, with a Docker engine on the application's host.
func (s site) testContainer(steps []step) {
	if os.Getenv("HOLDFAST_NO_DOCKER") != "" { // the agent sees only the uid, so a plain process stands in for the container
		s.follow(steps[:len(steps)-1])
		s.on["app1"].run("setpriv --reuid 1000 "+agentClient+" ACL WHOAMI", "application")
		return
	}
	const (
		compose = "$(command -v docker-compose || echo docker compose) --file /root/compose.yml "
		whoAmI  = "docker exec shop " + agentClient + " ACL WHOAMI"
	)
	app := s.on["app1"]
	s.startEngine("app1")
	s.follow(steps)
	s.follow(steps) // a second time does no harm
	s.on["db1"].run("! redis-cli -h app1 PING", "Connection refused")

	page := app.run("cat " + manualDir + "operate/deploy.md")
	volumes := regexp.MustCompile(`(?m)^volumes: .*`).FindString(page)
	service := `{image: redis, container_name: shop, command: sleep infinity, user: "1000", network_mode: none, ` + volumes + "}"
	app.run("echo 'services: {shop: " + service + "}' > /root/compose.yml; " + compose + "up --detach")
	app.run(whoAmI, "application")
	app.run("! docker exec --user 0 shop rm /run/holdfast-agent/agent.sock", "Read-only file system")
	app.run("systemctl stop holdfast-agent; sh /root/application/install.sh", "has started")
	app.run(whoAmI, "application")

	// A reboot empties /run, and the engine may start the container first.
	app.run("docker kill shop; systemctl stop holdfast-agent; rm -r /run/holdfast-agent")
	app.run("docker start shop; stat -c %U /run/holdfast-agent", "root")
	app.run("systemctl start holdfast-agent")
	app.run(whoAmI, "application")
	app.run("docker rm --force shop")
}

// startEngine starts Docker on a host, with an image named redis that is made of the host's programs. The engine needs to write to the
// cgroups that boot.sh has made for the host, and it ends with the host.
func (s site) startEngine(host string) {
	need.Programs(s.t, "dockerd")
	m := s.on[host]
	m.run(`findmnt --list --noheadings --output TARGET --types cgroup,cgroup2 | xargs -n 1 mount -o remount,bind,rw
		setsid dockerd --storage-driver vfs --bridge none --iptables=false --ip-forward=false < /dev/null 2>&1 | systemd-cat > /dev/null 2>&1 &`)
	m.await("docker version")
	m.run(`programs='/usr/bin/redis-cli /usr/bin/sleep /usr/bin/rm'
		mkdir /tmp/image
		cp --parents $programs $(ldd $programs | grep -o '/lib[^ ]*' | sort -u) /tmp/image
		tar --create --directory /tmp/image . | docker import - redis`)
}
