package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/cli"
	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/local"
	"holdfast/cmd/node/internal/migrate"
	"holdfast/internal/infotext"
)

// servers returns the servers that a tool connects to. flag names the tool's own address flag, such as "to", and urls
// is that flag's value; ClusterFlags.Prefers chooses between it and --nodes or --config. If the user named no server
// and nothing listens at the default address, servers returns the cluster of "holdfast local".
func servers(clusterFlags *cli.ClusterFlags, flag string, urls []string) (keycopy.Server, error) {
	prefersURLs, err := clusterFlags.Prefers(flag)
	if err != nil {
		return keycopy.Server{}, err
	}
	var nodes cli.Cluster
	switch {
	case clusterFlags.LacksAddress(flag) && refusesConnection(defaultAddress(urls)):
		nodes, err = useLocal(clusterFlags, defaultAddress(urls), local.Find())
	case prefersURLs || !clusterFlags.NamesCluster():
		return serversAt(clusterFlags, flag, urls)
	default:
		nodes, err = clusterFlags.Resolve()
	}
	clusterFlags.WillUse(nodes.Server())
	if err == nil {
		compareRelease(clusterFlags, nodes.Server())
	}
	return nodes.Server(), err
}

// compareRelease warns if this tool is older than the cluster. It ignores failures, which the tool itself will report.
func compareRelease(clusterFlags *cli.ClusterFlags, cluster keycopy.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*hedgeDelay)
	defer cancel()
	ofNode, _ := firstAnswer(ctx, cluster, func(ctx context.Context, node keycopy.Server) (string, error) {
		conn, err := node.Connect(ctx)
		if cli.IsLoginRefusal(err) {
			return "", nil // every node would log the same failure
		}
		if err != nil {
			return "", err
		}
		defer conn.Close()
		info, _ := redis.String(redis.DoContext(conn, ctx, "INFO", "server"))
		return infotext.Field(info, "holdfast_version"), ctx.Err()
	})
	clusterFlags.CompareRelease(ofNode)
}

// defaultAddress returns the HOST:PORT in the default value of --to or --from.
func defaultAddress(urls []string) string { return strings.TrimPrefix(urls[0], "redis://") }

// oneServer is like servers, for a tool that reads from a single server. The tool's positional argument, if given,
// overrides the value of --from. Among several nodes it picks the first that can serve a read.
func oneServer(ctx context.Context, clusterFlags *cli.ClusterFlags, argument, from string, timeout time.Duration) (keycopy.Server, error) {
	if argument != "" {
		if err := clusterFlags.CheckArgument(); err != nil {
			return keycopy.Server{}, err
		}
		clusterFlags.OverrideByArgument("from")
		return serversAt(clusterFlags, "from", []string{argument})
	}
	all, err := servers(clusterFlags, "from", []string{from})
	if err == nil && clusterFlags.IsImplied("from") && migrate.HasSwitchedAway(ctx, all) {
		err = fmt.Errorf("%v has been out of date since holdfast migrate switch: name the cluster with --nodes or --config, "+
			"or this server with --from", all.URLs[0])
	}
	if err != nil || len(all.URLs) == 1 {
		return all, err
	}
	all.Timeout = timeout
	return firstAnswer(ctx, all, ifReadable)
}

// ifReadable returns node unchanged, with an error if the node cannot serve a read, as when it is down or has no
// majority.
func ifReadable(ctx context.Context, node keycopy.Server) (keycopy.Server, error) {
	conn, err := node.Connect(ctx)
	if err != nil {
		return node, err
	}
	defer conn.Close()
	_, err = redis.DoContext(conn, ctx, "DBSIZE")
	if err != nil && keycopy.Code(err) != "NOPERM" {
		return node, explainLogin(fmt.Errorf("ask %s: %w", node.URLs[0], err))
	}
	return node, nil
}

func serversAt(clusterFlags *cli.ClusterFlags, flag string, urls []string) (server keycopy.Server, err error) {
	for _, text := range urls {
		u, err := flagvalue.ParseURL(text)
		if err != nil {
			return server, fmt.Errorf("--%s is no URL: %w", flag, err)
		}
		u.TLS = u.TLS || clusterFlags.AddsTLS(text)
		server.URLs = append(server.URLs, u)
	}
	if slices.ContainsFunc(server.URLs, func(u flagvalue.URL) bool { return u.TLS }) {
		server.TLS, err = clusterFlags.Secure()
		if err != nil {
			return server, err
		}
	} else {
		clusterFlags.WithoutTLS()
	}
	clusterFlags.WillUse(server)
	if err := addClusterLogin(clusterFlags, server); err != nil {
		return server, err
	}
	compareRelease(clusterFlags, server)
	return server, nil
}

// addClusterLogin fills the cluster's credentials into the URLs of server. A URL may name any Redis, so it first probes
// that the server is Holdfast. It does nothing if any URL has its own credentials, or lacks TLS although the setting
// tls is on.
func addClusterLogin(clusterFlags *cli.ClusterFlags, server keycopy.Server) error {
	isUnfit := func(u flagvalue.URL) bool { return u.User != "" || u.Password != "" || clusterFlags.TLS && !u.TLS }
	if slices.ContainsFunc(server.URLs, isUnfit) {
		return nil
	}
	user, password, err := clusterFlags.Login()
	if err != nil || user+password == "" {
		return err
	}
	// The error is ignored, because the tool itself reports a server that is down.
	serverTraits, _ := firstAnswer(context.Background(), server, probeServer)
	if serverTraits.isHoldfast && (serverTraits.needsLogin || user != "") {
		for i := range server.URLs {
			server.URLs[i].User, server.URLs[i].Password = user, password
		}
	}
	return nil
}

// serverTraits is what can be learned about a server without logging in.
type serverTraits struct{ isHoldfast, needsLogin bool }

// probeServer finds out, without logging in, whether a server is Holdfast and whether it requires a login. It sends
// Holdfast's command POLICY without arguments, and relies on the order in which Redis and Holdfast check a command: its
// name, its arity, and only then the login.
func probeServer(ctx context.Context, server keycopy.Server) (g serverTraits, err error) {
	conn, err := server.Connect(ctx)
	if err != nil {
		return g, err
	}
	defer conn.Close()
	_, err = redis.DoContext(conn, ctx, "POLICY")
	g.isHoldfast = err != nil && strings.Contains(err.Error(), "wrong number of arguments for 'policy'")
	_, err = redis.DoContext(conn, ctx, "PING")
	g.needsLogin = keycopy.Code(err) == "NOAUTH"
	return g, nil
}

const loginAdvice = "set HOLDFAST_PASSWORD, or give --password-file or --config"

// explainLogin adds to a NOAUTH error how to supply the password. It returns other errors unchanged.
func explainLogin(err error) error {
	if err == nil || !strings.Contains(err.Error(), "NOAUTH") {
		return err
	}
	return fmt.Errorf("%w (for the cluster, %s; any other server gets only the password in its URL)", err, loginAdvice)
}

func urlsWithCredentials(server keycopy.Server) (urls []string) {
	for _, u := range server.URLs {
		urls = append(urls, u.Whole())
	}
	return urls
}

// splitServers splits a keycopy.Server with several URLs into one Server for each URL.
func splitServers(all keycopy.Server) (single []keycopy.Server) {
	for _, u := range all.URLs {
		one := all
		one.URLs = []flagvalue.URL{u}
		single = append(single, one)
	}
	return single
}

// hedgeDelay is how long firstAnswer waits for one node before it also asks the next. A node that hangs or has lost
// power would otherwise cost a whole timeout.
const hedgeDelay = 500 * time.Millisecond

// firstAnswer calls ask for each server in turn, starting the next call after a failure or after hedgeDelay. It returns
// the first success, or all errors joined. Because calls overlap, ask must have no side effects, and must return when
// its context is done.
func firstAnswer[T any](ctx context.Context, all keycopy.Server, ask func(context.Context, keycopy.Server) (T, error)) (none T, _ error) {
	type answer struct {
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unasked := splitServers(all)
	answers := make(chan answer, len(unasked))
	var faults []error
	for len(faults) < len(all.URLs) {
		if len(unasked) > 0 {
			next := unasked[0]
			unasked = unasked[1:]
			go func() {
				value, err := ask(ctx, next)
				answers <- answer{value, err}
			}()
		}
		select {
		case a := <-answers:
			if a.err == nil {
				return a.value, nil
			}
			faults = append(faults, a.err)
		case <-time.After(hedgeDelay):
		}
	}
	return none, errors.Join(faults...)
}
