package local

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/flagvalue"
)

const nilReply = "(nil)"

// demonstrate writes a key at one node, reads it at the other two and deletes it. It fails only if the cluster is
// unavailable or has lost the key. Other error replies merely print a note, because settings such as TLS, ACL users or
// maxmemory make healthy nodes refuse the test.
func (c *cluster) demonstrate() error {
	key := fmt.Sprint("holdfast:up:", os.Getpid())
	reply := c.show(1, "SET "+key+" hello EX 600")
	if reply == "OK" {
		defer send(c.address(1), c.password, c.timeout, "DEL "+key)
		reply = c.show(2, "GET "+key)
	}
	if reply == "hello" {
		reply = c.show(3, "GET "+key)
	}
	switch word, _, _ := strings.Cut(reply, " "); word {
	case "hello":
		fmt.Println("the cluster works: a write at one node was read at the others")
	case "-CLUSTERDOWN", "-UNCERTAIN", nilReply:
		return fmt.Errorf("the cluster does not work; the logs are in %s", c.dir)
	default:
		fmt.Println("the nodes are ready, but did not accept this test; they may require TLS or a login")
	}
	return nil
}

// show sends a Redis command to node i, prints the command with its reply, and returns the reply.
func (c *cluster) show(i int, command string) string {
	reply, err := redis.String(send(c.address(i), c.password, c.timeout, command))
	switch {
	case errors.Is(err, redis.ErrNil):
		reply = nilReply
	case errors.As(err, new(redis.Error)):
		reply = "-" + err.Error()
	case err != nil:
		reply = errNoAnswer.Error()
	}
	fmt.Printf("  %d> %-36s %s\n", c.base+i, command, reply)
	return reply
}

func send(address, password string, timeout time.Duration, command string) (any, error) {
	conn, err := redis.Dial("tcp", address, redis.DialPassword(password), redis.DialReadTimeout(timeout))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	words := strings.Fields(command)
	return conn.Do(words[0], redis.Args{}.AddFlat(words[1:])...)
}

// script is the value of os.Args[0] when the wrapper scripts/cluster runs this binary.
const script = "scripts/cluster"

// invocation returns "holdfast local" as the user has to type it. It includes the binary's path, since the binary may
// not be in PATH, and any HOLDFAST_DIR, since that variable may not be exported.
func invocation() string {
	command := script
	if os.Args[0] != script {
		command = flagvalue.ShellWord(os.Args[0]) + " local"
	}
	if dir := os.Getenv("HOLDFAST_DIR"); dir != "" {
		return "HOLDFAST_DIR=" + flagvalue.ShellWord(dir) + " " + command
	}
	return command
}

var (
	anySetting = regexp.MustCompile(`^HOLDFAST_[A-Z3_]+=.`)
	ownSetting = regexp.MustCompile(`^HOLDFAST_(BASE|DIR|FLAGS|BIN|PATIENCE|REQUIREPASS)`)
)

// explainSettings warns where the nodes' settings differ from what the environment suggests: about ignored HOLDFAST_
// variables, and about HOLDFAST_FLAGS that are remembered from an earlier run.
func (c *cluster) explainSettings() {
	for _, entry := range inherited(anySetting) {
		if ownSetting.MatchString(entry) || tuning.MatchString(entry) {
			continue
		}
		name, _, _ := strings.Cut(entry, "=")
		fmt.Fprintf(os.Stderr, "holdfast: local ignores %s; its nodes take their settings from HOLDFAST_FLAGS\n", name)
	}
	if c.flags != "" && os.Getenv("HOLDFAST_FLAGS") == "" {
		fmt.Fprintln(os.Stderr, "holdfast: using the HOLDFAST_FLAGS remembered in", c.dir+recordFile)
	}
}

// suggest prints commands for the user to try next, which work in the printed order. The console address is that of
// node 2, which those commands leave running.
func (c *cluster) suggest() {
	local, drill, client := invocation(), flagvalue.ShellWord(os.Args[0])+" drill", "redis-cli"
	if os.Args[0] == script {
		drill = "make drill"
	}
	if c.password != "" {
		client += " --askpass"
		fmt.Println("clients need the password; an empty HOLDFAST_REQUIREPASS removes it at the next start")
	}
	fmt.Printf("the console is at http://%s\n", c.address(httpOffset+2))
	fmt.Printf("holdfast status and the other tools reach the cluster with --nodes %s\n", c.address(2))
	fmt.Printf("data and logs are in %s\n", c.dir)
	fmt.Println("try next:")
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "  %s -p %d SET a 1\t# send commands; any node will do\n", client, c.base+1)
	fmt.Fprintf(w, "  %s kill 1\t# kill that node\n", local)
	fmt.Fprintf(w, "  %s -p %d GET a\t# the others have the key\n", client, c.base+2)
	fmt.Fprintf(w, "  %s status\t# see that one of them leads\n", local)
	fmt.Fprintf(w, "  %s up\t# bring the node back\n", local)
	fmt.Fprintf(w, "  %s\t# measure each kind of failover, on a cluster of its own\n", drill)
	fmt.Fprintf(w, "  %s down\t# stop all nodes\n", local)
	w.Flush()
	if _, err := exec.LookPath("redis-cli"); err != nil {
		fmt.Println("redis-cli is missing; install it (apt-get install redis-tools, or brew install redis),")
		fmt.Println("or point any Redis client at", c.address(1))
	}
}
