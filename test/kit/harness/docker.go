package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Docker runs the programs that control a Docker engine.
type Docker struct {
	compose []string // the command for docker compose
	goImage string   // see GoImage; empty until it is made

	// These belong to a private engine. They are empty if the engine was there before.
	dir    string
	engine *process
}

// OpenDocker uses the engine that `docker` reaches. If there is none, it starts a private one,
// which needs root. Close ends what was started.
func OpenDocker() (*Docker, error) {
	d := &Docker{}
	if _, err := d.Run("version"); err != nil {
		if startErr := d.start(); startErr != nil {
			d.Close()
			return nil, fmt.Errorf("no Docker engine answers (%w), nor does a private one start: %w; scripts/deps installs one, HOLDFAST_NO_DOCKER=1 leaves its tests out", err, startErr)
		}
	}
	for _, d.compose = range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		if _, err := run(d.command(append(slices.Clone(d.compose), "version"))); err == nil {
			return d, nil
		}
	}
	d.Close()
	return nil, errors.New("neither docker compose nor docker-compose is here: scripts/deps installs one")
}

// start starts a private engine. Its files are all in one directory. Of this machine it changes
// only one thing: it adds the bridges of its networks. It leaves the firewall and the routing
// alone.
func (d *Docker) start() error {
	path, err := exec.LookPath("dockerd")
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/dockerd") // not every user has it in PATH
	}
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("dockerd needs root")
	}
	// Not in the test's directory, because the path of a socket has to be short.
	if d.dir, err = os.MkdirTemp("", "holdfast-docker-"); err != nil {
		return err
	}
	settings := filepath.Join(d.dir, "daemon.json") // instead of the settings of this machine
	if err := os.WriteFile(settings, []byte("{}"), 0o600); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(d.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(path, "--config-file", settings, "--host", d.host(), "--pidfile", filepath.Join(d.dir, "pid"),
		"--data-root", filepath.Join(d.dir, "data"), "--exec-root", filepath.Join(d.dir, "exec"),
		"--bridge", "none", "--iptables=false", "--ip6tables=false", "--ip-masq=false", "--ip-forward=false",
		"--dns", "127.0.0.1") // there is no DNS server at this address; the engine itself resolves the names of containers
	cmd.Stdout, cmd.Stderr = log, log
	// When the engine is asked to end, it ends its containers. It does not outlive this process.
	cmd.SysProcAttr = EndWith(syscall.SIGTERM)
	if err := cmd.Start(); err != nil {
		return err
	}
	d.engine = &process{cmd: cmd, done: make(chan struct{})}
	go func() {
		cmd.Wait()
		close(d.engine.done)
	}()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		_, err := d.Run("version")
		if err == nil {
			return nil
		}
		if d.engine.ended() || time.Now().After(deadline) {
			text, _ := os.ReadFile(log.Name())
			return fmt.Errorf("%w; its log:\n%s", err, text)
		}
	}
}

func (d *Docker) host() string { return "unix://" + filepath.Join(d.dir, "docker.sock") }

// Close removes the Go image, and ends the private engine and removes its files.
func (d *Docker) Close() error {
	if d.goImage != "" {
		d.Run("rmi", "--force", d.goImage)
	}
	if d.engine != nil {
		d.engine.cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-d.engine.done:
		case <-time.After(time.Minute):
			d.engine.cmd.Process.Kill()
			<-d.engine.done
		}
	}
	if d.dir == "" {
		return nil
	}
	return os.RemoveAll(d.dir)
}

// Run runs docker and returns what it prints.
func (d *Docker) Run(args ...string) (string, error) {
	return run(d.command(append([]string{"docker"}, args...)))
}

// command prepares a program that talks to the engine.
func (d *Docker) command(args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = Environment()
	if d.dir != "" {
		cmd.Env = append(cmd.Env, "DOCKER_HOST="+d.host())
	}
	return cmd
}

func run(cmd *exec.Cmd) (string, error) {
	var failure strings.Builder
	cmd.Stderr = &failure
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(cmd.Args, " "), err, out, failure.String())
	}
	return strings.TrimSpace(string(out)), nil
}
