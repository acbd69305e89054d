//go:build long && linux

package release

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/test/internal/suite"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
)

const (
	asOperator    = " --config /root/shop/operator/cluster.conf"
	browser       = "curl --silent --fail --cookie /root/jar --cookie-jar /root/jar http://127.0.0.1:3000"
	s3Port        = ":9000"
	s3Endpoint    = " --backup-s3-endpoint http://admin" + s3Port
	manualDir     = "/usr/share/doc/holdfast/docs/"
	addWebAccount = "groupadd --gid 33 www-data; useradd --uid 33 --gid 33 www-data"
	nodeConfig    = " --config /etc/holdfast/holdfast.conf"
)

var nodeHosts = []string{"db1", "db2", "db3"}

// site has the machines of the deployment guide.
type site struct {
	t        *testing.T
	on       map[string]machine
	profiles map[string]string // what earlier steps have set in each host's shell
}

func bootSite(t *testing.T, shared string) site {
	need.Programs(t, "curl", "node", "openssl", "promtool")
	names := []string{"db1", "db2", "db3", "db4", "app1", "admin"}
	s := site{t, map[string]machine{}, map[string]string{}}
	var hosts string
	for i, m := range bootMachines(t, len(names), shared) {
		s.on[names[i]] = m
		hosts += m.IP + " " + names[i] + "\n"
	}
	for name, m := range s.on { // Debian resolves a host's own name to a loopback address
		m.run("echo '" + strings.Replace(hosts, m.IP+" "+name, "127.0.1.1 "+name, 1) + "' > /etc/hosts; echo 'hosts: files' > /etc/nsswitch.conf")
		m.run(addWebAccount)
	}
	buckets := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(buckets, "backups"), 0o700))
	rclone := filepath.Join(suite.Installed(t, "rclone"), "bin", "rclone")
	s.serve("admin", exec.Command(rclone, "serve", "s3", buckets, "--addr", s3Port, "--auth-key", "shop,hush-hush", "--config", ""))
	s.on["admin"].await("curl --silent http://127.0.0.1" + s3Port)
	s.on["admin"].run(`cd /root; cp /shared/old/*.deb .; dpkg --install *.deb
		printf 'AWS_ACCESS_KEY_ID=shop\nAWS_SECRET_ACCESS_KEY=hush-hush\n' > s3.env`)
	return s
}

// serve runs a program of this machine in a host's network.
func (s site) serve(host string, cmd *exec.Cmd) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, harness.EndWith(syscall.SIGKILL))
	noError(s.t, s.on[host].Enter(cmd.Start))
	s.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
}

// standIns begin every step. The machines' user is root, and they run no ssh server, so scp leaves its files for deliver. redis-cli
// prints as on a terminal, and fails at an error reply.
const standIns = `cd /root; shopt -s expand_aliases
sudo() { if [[ $1 == -u ]]; then setpriv --reuid "$2" --regid "$2" --init-groups "${@:3}"; else "$@"; fi; }
scp() { mkdir -p "/tmp/scp/${!#%:}" && cp "${@:1:$#-1}" "/tmp/scp/${!#%:}"; }
redis-cli() { command redis-cli -e --no-raw "$@"; }
`

var setsShell = regexp.MustCompile(`^(export|unset|alias) `)

// path returns the name that a host's file has on this machine.
func (s site) path(host, file string) string {
	return fmt.Sprintf("/proc/%d/root%s", s.on[host].init, file)
}

func (s site) try(st step) (string, error) {
	script := standIns + s.profiles[st.host] + st.command
	return s.on[st.host].try("timeout 10m bash -eo pipefail -c '" + strings.ReplaceAll(script, "'", `'\''`) + "'")
}

func (s site) deliver(from string) {
	outbox := s.path(from, "/tmp/scp/")
	hosts, _ := os.ReadDir(outbox) // most steps copy nothing
	for _, to := range hosts {
		mustRun(s.t, "", "cp", "-r", outbox+to.Name()+"/.", s.path(to.Name(), "/root"))
	}
	noError(s.t, os.RemoveAll(outbox))
}

// follow runs steps, which must succeed at the first attempt, print what their page shows, and together print some texts.
func (s site) follow(steps []step, want ...string) (all string) {
	s.t.Helper()
	for _, st := range steps {
		out, err := s.try(st)
		noError(s.t, err)
		s.t.Logf("%s$ %s\n%s", st.host, st.command, out)
		if err := st.checkOutput(out); err != nil {
			s.t.Error(err)
		}
		if setsShell.MatchString(st.command) {
			s.profiles[st.host] += st.command + "\n"
		}
		s.deliver(st.host)
		all += out
	}
	noError(s.t, containsAll(all, nil, want...))
	return all
}

// do runs a command of the test's own in a host's shell.
func (s site) do(host, command string, want ...string) string {
	s.t.Helper()
	return s.follow([]step{at(host, command)}, want...)
}

// page reads a page of the manual, as the package has it.
func (s site) page(name string) *guide {
	return readGuide(s.t, s.path("admin", manualDir+name))
}

// logIn starts the Express application as www-data, and logs ada in.
func (s site) logIn() {
	express := exec.Command("node", filepath.Join(harness.Root(), "test/internal/frameworks/express/app.js"))
	express.Env = []string{"PORT=3000"}
	express.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	express.SysProcAttr.Credential = &syscall.Credential{Uid: 33, Gid: 33}
	express.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_DAC_OVERRIDE} // Node.js and the checkout may be in root's home
	s.serve("app1", express)
	s.on["app1"].await(browser+" --data user=ada", "welcome")
}
