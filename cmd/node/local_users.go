package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"holdfast/cmd/node/internal/cli"
	"holdfast/internal/localusers"
	"holdfast/resp"
)

// localUsersOf parses the values of --local-users. In the container image the default is every account, because the
// container is the boundary there.
func localUsersOf(values []string) (localusers.List, error) {
	list, err := localusers.Parse(values...)
	if err != nil {
		return nil, fmt.Errorf("local-users: %w", err)
	}
	if len(list) == 0 && os.Getenv(cli.ImageListen) != "" {
		return localusers.List{localusers.All}, nil
	}
	return list, nil
}

// openGate returns the gate for the values of --local-users, which belong in place. process is "node" or "agent".
func openGate(values []string, place cli.Place, process string) (*localusers.Gate, error) {
	list, err := localUsersOf(values)
	if err != nil {
		return nil, err
	}
	gate, err := localusers.Open(list)
	if err != nil {
		return nil, fmt.Errorf("local-users: %w", err)
	}
	gate.Advice = func(entry string) string { return place.HowToAdd(entry) + ", and restart the " + process }
	return gate, nil
}

// logLocalUsers says at the start whom a server admits without a password.
func logLocalUsers(c *resp.Config, log *slog.Logger) {
	gate := c.LocalUsers
	if err := gate.Unresolved(); err != nil {
		log.Warn("local-users has unknown names, which are looked up again when a client connects", "error", err)
	}
	list := gate.List()
	switch {
	case !c.ProtectedMode:
		log.Info("protected mode is off, so clients need no particular account")
	case list.AdmitsAll():
		log.Info("local clients need a password or one of these accounts", "accounts", list.String())
	case gate.Blind() != nil:
		log.Warn("this system cannot tell local accounts apart, so only a password keeps them out, and only a secret off a cluster's bus",
			"reason", gate.Blind())
	default:
		admitted := list.With(localusers.Name(uint32(os.Geteuid()))).With(localusers.Name(0))
		log.Info("local clients need a password or one of these accounts", "accounts", admitted.String(), "to-admit-another", gate.Advice("ACCOUNT"))
	}
}

var errLoneBus = errors.New("this system cannot tell local accounts apart, so a node without --join admits no other: give all nodes --secret-file")

// plainPeerCheck returns how a bus without credentials authenticates its peers: they have to run under this process's
// account. If the system cannot tell, a lone node admits nobody, and one with --join everybody.
func plainPeerCheck(gate *localusers.Gate, isLone bool) func(net.Conn, time.Time) error {
	switch {
	case gate.Blind() == nil:
		return func(conn net.Conn, deadline time.Time) error {
			err := gate.CheckOwn(conn, deadline)
			if errors.Is(err, localusers.ErrOtherAccount) {
				return fmt.Errorf("%w: nodes of different accounts need --secret-file", err)
			}
			return err
		}
	case isLone:
		return func(net.Conn, time.Time) error { return errLoneBus }
	}
	return nil
}
