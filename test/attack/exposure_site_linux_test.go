package attack_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"holdfast/test/internal/host"
	"holdfast/test/internal/suite"
	"holdfast/test/kit/account"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/need"
	"holdfast/test/kit/wait"
)

// Holdfast runs as ownerID. Neither number has an account.
const ownerID, strangerID = 61000, 61002

// site is a network of hosts with the addresses 10.0.0.1 and up. They share one directory, in which all files are
// Holdfast's.
type site struct {
	t       *testing.T
	hosts   []*host.Host
	outside *host.Host // one more host, on which Holdfast does not run
	dir     string
	scratch string // for the test's own files
	binary  string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T, hosts int) *site {
	account.SkipUnlessRoot(t)
	if err := exec.Command("unshare", "--net", "--mount", "test", "-w", "/dev/net/tun").Run(); err != nil {
		t.Skip("this machine lets root make no test hosts:", err)
	}
	need.Programs(t, "ip", "ss", "ldd", "redis-cli")
	scratch, err := os.MkdirTemp("", "") // other accounts cannot enter t.TempDir, and the path of a socket has to be short
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(scratch) })
	s := &site{t: t, scratch: scratch, binary: filepath.Join(scratch, "holdfast")}
	must(t, os.Chmod(scratch, 0o755))
	must(t, exec.Command("install", "-m", "755", suite.Binary, s.binary).Run())
	s.installRedisCLI()
	s.dir = s.newDir(ownerID)
	network, err := host.NewNetwork(scratch, hosts+1, 0, 0)
	must(t, err)
	t.Cleanup(network.Close)
	s.hosts, s.outside = network.Hosts[:hosts], network.Hosts[hosts]
	return s
}

var ownLibrary = regexp.MustCompile(`/\S*/\.\./lib/\S+`)

// installRedisCLI copies redis-cli to where other accounts can run it, because scripts/deps installs it in root's home.
// That build finds some of its libraries in ../lib.
func (s *site) installRedisCLI() {
	program, err := exec.LookPath("redis-cli")
	must(s.t, err)
	must(s.t, exec.Command("install", "-D", "-t", filepath.Join(s.scratch, "bin"), program).Run())
	libraries, _ := exec.Command("ldd", program).Output() // fails for a static program
	for _, library := range ownLibrary.FindAllString(string(libraries), -1) {
		must(s.t, exec.Command("install", "-D", "-t", filepath.Join(s.scratch, "lib"), library).Run())
	}
}

// newDir returns a directory of an account that everybody may read.
func (s *site) newDir(uid int) string {
	dir, err := os.MkdirTemp(s.scratch, "")
	must(s.t, err)
	must(s.t, os.Chown(dir, uid, uid))
	must(s.t, os.Chmod(dir, 0o755))
	return dir
}

// command returns a shell command that an account runs in the site's directory, with the usual umask and with Holdfast
// in its PATH.
func (s *site) command(uid int, line string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", "umask 022; exec env "+line)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + s.scratch + ":" + s.scratch + "/bin:" + os.Getenv("PATH")}
	cmd.SysProcAttr = harness.EndWith(syscall.SIGKILL)
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}
	return cmd
}

// blinded moves a command into a user namespace in which all accounts have the overflow uid, so that Holdfast cannot
// tell them apart.
func blinded(cmd *exec.Cmd) *exec.Cmd {
	const overflowID = 65534
	attr := cmd.SysProcAttr
	attr.Cloneflags = syscall.CLONE_NEWUSER
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: overflowID, HostID: int(attr.Credential.Uid), Size: 1}}
	attr.GidMappings, attr.GidMappingsEnableSetgroups = attr.UidMappings, true
	attr.Credential = &syscall.Credential{Uid: overflowID, Gid: overflowID}
	return cmd
}

// process is a program that runs until its test ends.
type process struct {
	stop func()

	mu     sync.Mutex
	output bytes.Buffer
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.Write(b)
}

func (p *process) log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

// await waits until the process has printed a text.
func (p *process) await(t *testing.T, text string) {
	t.Helper()
	wait.For(t, func() error {
		switch log := p.log(); {
		case strings.Contains(log, text):
			return nil
		case strings.Contains("\n"+log, "\nholdfast: "):
			return wait.GiveUp(fmt.Errorf("the start has failed: %s", log))
		default:
			return fmt.Errorf("no %q in: %s", text, log)
		}
	})
}

func (s *site) start(h *host.Host, cmd *exec.Cmd) *process {
	p := &process{stop: sync.OnceFunc(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})}
	cmd.Stdout, cmd.Stderr = p, p
	must(s.t, h.Enter(cmd.Start))
	s.t.Cleanup(p.stop)
	return p
}

// serve starts a node or an agent as the owner, and returns when it listens.
func (s *site) serve(h *host.Host, line string) *process {
	s.t.Helper()
	p := s.start(h, s.command(ownerID, line))
	p.await(s.t, `"serving"`)
	return p
}

func (s *site) output(h *host.Host, uid int, line string) (string, error) {
	var out []byte
	err := h.Enter(func() (err error) {
		out, err = s.command(uid, line).CombinedOutput()
		return err
	})
	return strings.TrimSpace(string(out)), err
}

// run runs a command as the owner.
func (s *site) run(h *host.Host, line string) {
	s.t.Helper()
	if out, err := s.output(h, ownerID, line); err != nil {
		s.t.Fatalf("%s: %v: %s", line, err, out)
	}
}

// await repeats a command until it prints want.
func (s *site) await(h *host.Host, uid int, line, want string) {
	s.t.Helper()
	wait.For(s.t, func() error {
		if got, _ := s.output(h, uid, line); got != want {
			return fmt.Errorf("%s prints %q, want %q", line, got, want)
		}
		return nil
	})
}

// as returns an account on a host.
func (s *site) as(h *host.Host, uid int) account.Account {
	a := account.ID(uid)
	must(s.t, h.Enter(func() (err error) {
		a.Network, err = os.Open("/proc/thread-self/ns/net")
		return err
	}))
	s.t.Cleanup(func() { a.Network.Close() })
	return a
}

// autobound matches the name that the kernel gives to a sender's datagram socket. A dependency of raft-wal opens one for
// systemd's journal in every process, and never reads from it.
var autobound = regexp.MustCompile(`^@[0-9a-f]{5}$`)

// listening asks a host's kernel for its listening sockets. It returns the addresses under which the host itself reaches
// them, and those that other hosts can try. A Unix socket's address is its path.
func (s *site) listening(h *host.Host) (local, remote []string) {
	table, err := s.output(h, 0, "ss --no-header --numeric --listening --tcp --udp --unix")
	must(s.t, err)
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		kind, address := fields[0], fields[4]
		switch {
		case kind == "u_str":
			local = append(local, address)
			continue
		case kind == "u_dgr" && autobound.MatchString(address):
			continue
		case kind != "tcp":
			s.t.Fatalf("there is no probe for this socket: %s", line)
		}
		at, err := netip.ParseAddrPort(strings.Replace(address, "*", "[::]", 1))
		must(s.t, err)
		public := fmt.Sprint(h.IP, ":", at.Port())
		remote = append(remote, public)
		if at.Addr().IsUnspecified() {
			local = append(local, public, fmt.Sprint("127.0.0.1:", at.Port()))
		} else {
			local = append(local, at.String())
		}
	}
	return local, slices.Compact(slices.Sorted(slices.Values(remote)))
}
