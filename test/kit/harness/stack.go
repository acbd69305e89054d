package harness

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// Stack is docker-compose.yml: a cluster, and an application with an agent. It has its own project name and
// its own images.
type Stack struct {
	// Cluster has the nodes with their published ports. Docker runs the processes: start and end
	// them with Compose.
	Cluster Cluster

	Login string // address of the application

	docker  *Docker
	dir     string   // with docker-compose.yml and its files
	project string   // name of the project and of the image
	env     []string // the variables of docker-compose.yml
}

// NewStack copies the source into an empty directory.
func NewStack(docker *Docker, dir string) (*Stack, error) {
	if err := CopySource(dir); err != nil {
		return nil, err
	}
	goImage, err := docker.GoImage()
	if err != nil {
		return nil, err
	}
	base, lock, err := reserveBase(3)
	if err != nil {
		return nil, err
	}
	s := &Stack{Cluster: Cluster{Base: base, ports: lock}, docker: docker, dir: dir, project: fmt.Sprintf("holdfast-test-%d", os.Getpid())}
	s.env = []string{"HOLDFAST_IMAGE=" + s.project, "GO_IMAGE=" + goImage}
	for i := 1; i <= 3; i++ {
		s.Cluster.Nodes = append(s.Cluster.Nodes, &Node{Name: fmt.Sprintf("n%d", i), Addr: s.Cluster.address(i), HTTP: s.Cluster.address(httpOffset + i)})
		s.env = append(s.env, fmt.Sprintf("HOLDFAST_PORT_%d=%d", i, base+i), fmt.Sprintf("HOLDFAST_HTTP_%d=%d", i, base+httpOffset+i))
	}
	s.Login = "http://" + s.Cluster.address(4)
	s.env = append(s.env, fmt.Sprintf("HOLDFAST_PORT_LOGIN=%d", base+4))
	return s, nil
}

// Compose runs docker compose. settings are variables for docker-compose.yml.
func (s *Stack) Compose(settings []string, args ...string) error {
	cmd := s.docker.command(slices.Concat(s.docker.compose, []string{"--project-name", s.project}, args))
	cmd.Dir = s.dir
	cmd.Env = slices.Concat(cmd.Env, s.env, settings)
	_, err := run(cmd)
	return err
}

// Shell runs commands in the stack's directory, in which "docker compose" means this stack.
func (s *Stack) Shell(script string) error {
	alias := fmt.Sprintf(`docker() { if [ "$1" = compose ]; then shift; command %s "$@"; else command docker "$@"; fi; }; `, strings.Join(s.docker.compose, " "))
	cmd := s.docker.command([]string{"sh", "-c", alias + script})
	cmd.Dir = s.dir
	cmd.Env = slices.Concat(cmd.Env, s.env, []string{"COMPOSE_PROJECT_NAME=" + s.project})
	_, err := run(cmd)
	return err
}

// Close removes the stack, its volumes and its images.
func (s *Stack) Close() error {
	err := s.Compose(nil, "down", "--volumes")
	_, imageErr := s.docker.Run("rmi", "--force", s.project, s.project+"-login")
	s.Cluster.Close()
	return errors.Join(err, imageErr)
}

// Container returns the id of a node's container, which may have ended.
func (s *Stack) Container(node string) (string, error) {
	id, err := s.docker.Run("ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project="+s.project, "--filter", "label=com.docker.compose.service="+node, "--filter", "label=com.docker.compose.oneoff=False")
	if err == nil && len(strings.Fields(id)) != 1 {
		err = fmt.Errorf("service %s has the containers %q", node, id)
	}
	return id, err
}

// Inspect runs docker inspect on a node's container.
func (s *Stack) Inspect(node, format string) (string, error) {
	id, err := s.Container(node)
	if err != nil {
		return "", err
	}
	return s.docker.Run("inspect", "--format", format, id)
}

// IP returns the address of a node's container in the network of the stack.
func (s *Stack) IP(node string) (string, error) { return s.Inspect(node, addressFormat) }

const addressFormat = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"

// Occupy starts further containers until one of them has a certain address in the network of the
// stack. They are nodes of other clusters. release removes them.
func (s *Stack) Occupy(ip string) (release func() error, err error) {
	var strangers []string
	release = func() error {
		_, err := s.docker.Run(append([]string{"rm", "--force", "--volumes"}, strangers...)...)
		return err
	}
	for range 10 {
		id, err := s.docker.Run("run", "--detach", "--network", s.project+"_default", s.project)
		if err != nil {
			return release, err
		}
		strangers = append(strangers, id)
		if got, err := s.docker.Run("inspect", "--format", addressFormat, id); err != nil || got == ip {
			return release, err
		}
	}
	return release, fmt.Errorf("%d more containers, and none has the address %s", len(strangers), ip)
}

// WaitHealthy waits until Docker's health check finds every node ready.
func (s *Stack) WaitHealthy(timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	for _, n := range s.Cluster.Nodes {
		for {
			health, err := s.Inspect(n.Name, "{{.State.Health.Status}}")
			if err == nil && health == "healthy" {
				break
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s is not healthy after %v but %q (%v); it says: %w\n%s", n.Name, timeout, health, err, n.Ready(), s.Log(n.Name))
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	return nil
}

// Log returns the last lines that a node has logged.
func (s *Stack) Log(node string) string {
	id, err := s.Container(node)
	if err != nil {
		return err.Error()
	}
	out, _ := s.docker.command([]string{"docker", "logs", "--tail", "50", id}).CombinedOutput()
	return string(out)
}
