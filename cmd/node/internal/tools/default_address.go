package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"holdfast/cluster/socket"
	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/local"
)

// refusesConnection reports whether connecting to address is refused, which means that nothing listens there. After any
// other outcome, such as a timeout, the tool keeps its default address.
func refusesConnection(address string) bool {
	conn, err := socket.DialContext(context.Background(), address, time.Second)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// replaceDefault falls back to the cluster of "holdfast local" if the user gave no address and nothing listens at the
// default HTTP address. If that fallback is not allowed or no such cluster runs, it returns an error with advice.
func (a *nodeAPI) replaceDefault() error {
	if a.nodes != nil || !a.LacksAddress("http") || !refusesConnection(a.HTTP) {
		return nil
	}
	found := local.Find()
	if a.givesVerdict || len(found.Nodes) == 0 {
		return fmt.Errorf("%w\nA node has an HTTP port only if it is started with one, as in: holdfast --http %s", noAddress(a.HTTP, found), a.HTTP)
	}
	nodes, err := useLocal(&a.ClusterFlags, a.HTTP, found)
	if err == nil {
		a.nodes = &nodes
	}
	return err
}

// useLocal chooses the given cluster of "holdfast local up" as the cluster to connect to, and says so on standard
// error. refused is the default address at which nothing listens. If none of the local nodes is running, the error
// tells the user what to type.
func useLocal(clusterFlags *cli.ClusterFlags, refused string, found local.Found) (cli.Cluster, error) {
	if len(found.Nodes) == 0 {
		return cli.Cluster{}, noAddress(refused, found)
	}
	fmt.Fprintf(os.Stderr, "holdfast: nothing listens at %s, so using the local cluster in %s (--nodes %s)\n",
		refused, found.Dir, strings.Join(found.Nodes, ","))
	clusterFlags.Nodes = found.Nodes
	c, err := clusterFlags.Resolve()
	if c.User == "" && c.Password == "" {
		c.Password = found.Password
	}
	return c, err
}

func noAddress(refused string, found local.Found) error {
	return fmt.Errorf("no cluster was named, and nothing listens at the default address %s.\n%s", refused, addressAdvice(found))
}

// addressAdvice returns a sentence that tells the user how to name a cluster, or how to start or reach the local one.
func addressAdvice(found local.Found) string {
	const name = "Name a cluster with --nodes HOST:PORT or --config FILE"
	switch {
	case len(found.Nodes) > 0:
		return fmt.Sprintf("%s. For a node of the local cluster in %s, add: --nodes %s", name, found.Dir, found.Nodes[0])
	case found.Dir != "":
		return fmt.Sprintf("%s, or start the stopped cluster in %s with: %s", name, found.Dir, found.Up)
	}
	return fmt.Sprintf("%s, or start one on this machine with: %s", name, found.Up)
}
