package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"holdfast/cluster"
	"holdfast/cluster/socket"
	"holdfast/resp"
)

// serveCommand runs a node.
type serveCommand struct{ settings }

// Run runs a node until a signal, SHUTDOWN or a failure ends it. Then it closes everything in
// the reverse order of opening.
func (s *serveCommand) Run() error {
	clusterConfig, respConfig, err := s.configs()
	if err != nil {
		return err
	}
	log := newLogger(os.Stderr, s.LogFormat, s.LogLevel)
	slog.SetDefault(log)
	clusterConfig.Logger = log
	if clusterConfig.Credentials, err = s.credentials(log, clusterConfig.Bus); err != nil {
		return err
	}
	var gc gcPolicy
	clusterConfig.Restoring, clusterConfig.MemoryShare = gc.pause, limitHeap
	clusterConfig.MemoryShort = gc.memoryShort
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)

	certificates, err := s.certificates(log)
	if err != nil {
		return err
	}
	clients, err := s.listenForClients(certificates)
	if err != nil {
		return fmt.Errorf("listen for clients: %w", err)
	}
	defer clients.Close()
	gc.watch()
	go trim()

	node, err := cluster.Open(context.Background(), clusterConfig)
	if err != nil {
		return err
	}
	// Open has read whole segments of the log. If a collection has seen one, the heap could grow to five times its size.
	// After a kill, clients would wait until the kernel has freed all that.
	go debug.FreeOSMemory()
	server := resp.New(respConfig, node, log)
	node.Listen(server)
	failed := make(chan error, len(clients)+1)
	for _, l := range clients {
		go func() { failed <- server.Serve(l) }()
	}
	if s.HTTP != "" {
		web := newHTTPServer(httpHandler(node, server, certificates, s.Pprof), log)
		go func() {
			l, err := certificates.listen(s.HTTP, tlsConfigs.forHTTP, true)
			if err == nil {
				err = web.Serve(l)
			}
			if !errors.Is(err, http.ErrServerClosed) {
				failed <- fmt.Errorf("serve HTTP: %w", err)
			}
		}()
		defer web.Close()
	}
	if certificates != nil {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go warnOfExpiry(ctx, log, s.TLSCert, func() time.Time { return certificates().expiry })
	}
	log.Info("serving", "version", version, "clients", clients.String(), "tls", certificates != nil, "dir", s.Dir)

	select {
	case sig := <-signals:
		log.Info("stopping", "signal", sig.String())
	case <-server.ShutdownAsked():
		log.Info("stopping", "command", "SHUTDOWN")
	case err = <-failed:
	case <-node.Done():
	}
	go awaitInterrupt(signals, func() { fail(errors.New("interrupted while stopping")) })
	return errors.Join(err, stop(node, server, log))
}

// awaitInterrupt calls end when somebody does not want to wait until the program has stopped, and sends
// another signal. One that comes within a second is the same: timeout(1) sends it to the process and to
// its group.
func awaitInterrupt(signals <-chan os.Signal, end func()) {
	for begun := time.Now(); ; {
		if <-signals; time.Since(begun) > time.Second {
			end()
			return
		}
	}
}

// listeners are the ports for clients.
type listeners []net.Listener

func (s *settings) listenForClients(c certificates) (listeners, error) {
	if s.TLSListen == "" || s.TLSListen == s.Listen {
		l, err := c.listen(s.Listen, tlsConfigs.forClients, s.TLSListen == "")
		return listeners{l}, err
	}
	plain, err := socket.Listen(s.Listen)
	if err != nil {
		return nil, err
	}
	secure, err := c.listen(s.TLSListen, tlsConfigs.forClients, false)
	if err != nil {
		plain.Close()
		return nil, err
	}
	return listeners{plain, secure}, nil
}

func (l listeners) Close() {
	for _, one := range l {
		one.Close()
	}
}

func (l listeners) String() string {
	var addresses []string
	for _, one := range l {
		addresses = append(addresses, one.Addr().String())
	}
	return strings.Join(addresses, ",")
}

const stopTimeout = 10 * time.Second

// stop hands leadership over first. So the clients of the other nodes do not have to wait for
// an election.
func stop(node *cluster.Node, server *resp.Server, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if len(node.Status().Members) > 1 {
		transfer, cancel := context.WithTimeout(ctx, 2*time.Second)
		if err := node.TransferLeadership(transfer); err != nil {
			log.Warn("leadership stays here until the others notice", "error", err)
		}
		cancel()
	}
	if err := server.Shutdown(ctx); err != nil {
		log.Warn("clients cut off", "error", err)
		server.Close()
	}
	return node.Close()
}
