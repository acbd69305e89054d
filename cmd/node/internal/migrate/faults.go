package migrate

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/retry"
)

// fault is an error of the source that an operator has to fix, as opposed to a transient state such as loading or being
// busy. Its text says how to fix it.
type fault struct {
	text  string
	cause error
}

func (f fault) Error() string { return f.text }
func (f fault) Unwrap() error { return f.cause }

const (
	nameMaster    = "name the master, or its Sentinels"
	sentinelsForm = "redis+sentinel://HOST:PORT,HOST:PORT/"
	anyMaster     = "MASTER-NAME"
	sharded       = "it is in Cluster mode: stop the application and use holdfast import redis. " +
		"For its cluster clients, start the nodes with --cluster-mode emulated"
)

// faults maps error replies of the source to advice for the operator. A row matches if the reply has the row's error
// code and contains the row's part. The first match applies.
var faults = []struct{ code, part, text string }{
	{"MISCONF", "", "it cannot write to its disk, and so answers writes with MISCONF: fix what its log names. " +
		"If only snapshots fail and you can do without them, set stop-writes-on-bgsave-error to no there"},
	{"NOREPLICAS", "", "it has too few replicas, and so answers writes with NOREPLICAS: " +
		"bring them back, or lower min-replicas-to-write there"},
	{"READONLY", "", "it is a replica, and so answers writes with READONLY: " + nameMaster},
	{"MASTERDOWN", "", "it is a replica that has lost its master, and so answers MASTERDOWN: " + nameMaster},
	{"MOVED", "", sharded},
	{"CLUSTERDOWN", "Hash slot not served", sharded},
	{"CLUSTERDOWN", "The cluster is down", sharded},
	{"DENIED", "", "it is in protected mode, and so answers other hosts with DENIED: give it a password, and put that in the URL"},
	{"NOAUTH", "", "it wants a password: put that in the URL, as in redis://:PASSWORD@HOST:PORT"},
	{"ERR", "DB index is out of range", "it lacks the database in the URL: name the one that the application uses"},
}

var (
	errSharded    = refuse(sharded)
	deniedCommand = regexp.MustCompile("(?:ERR unknown command|NOPERM .* to run the) ['`]([\\w|]+)")
)

// explain adds advice to an error of the source, if any is known. It marks the error as final if the source has denied
// the command, is sharded or speaks another protocol. Faults that a failover can cause and resolve are not marked as
// final: see Migrator.isRefusal.
func explain(err error) error {
	if err == nil {
		return nil
	}
	final := keycopy.IsDenied(err) || errors.Is(err, respconn.ErrMalformed)
	if text := describeFault(err); text != "" {
		err = fault{text, err}
		final = final || text == sharded
	}
	if final {
		return retry.Final(err)
	}
	return err
}

// describeFault returns advice on how to fix an error of the source, or "" if none is known.
func describeFault(err error) string {
	code, text := keycopy.Code(err), err.Error()
	for _, f := range faults {
		if code == f.code && strings.Contains(text, f.part) {
			return f.text
		}
	}
	var command string
	if match := deniedCommand.FindStringSubmatch(text); match != nil {
		command = strings.ToUpper(match[1])
	}
	switch {
	case command != "" && !isNeeded(command): // the migration works without the command that the source has refused, so no advice is needed
		return ""
	case code == "NOPERM" && !strings.Contains(text, "channel"):
		return fmt.Sprintf("%s; its user needs the keys %s*, and holdfast migrate check names the commands", text, gateKey)
	case command != "":
		return describeUnknown(command)
	case errors.Is(err, respconn.ErrMalformed):
		return "it does not speak the protocol of Redis: correct the host or the port, which must be a client port"
	case strings.HasSuffix(text, "tls: certificate required"):
		return "it wants a client certificate: give --source-tls-cert and --source-tls-key"
	}
	return ""
}

func isNeeded(command string) bool {
	begins := func(line string) bool { return strings.HasPrefix(line, command+" ") }
	return slices.Contains(strings.Fields("SENTINEL SELECT WATCH UNWATCH MULTI EXEC"), command) || slices.ContainsFunc(neededCommands, begins)
}

func describeUnknown(command string) string {
	if command == "SENTINEL" {
		return "it is not a Sentinel: name the Sentinels, or write redis:// for a single server"
	}
	text := fmt.Sprintf("it does not know %s: remove any rename-command for that, and name the server itself rather than a proxy", command)
	if slices.Contains([]string{"GET", "WATCH", "SELECT"}, command) {
		// A Sentinel lacks GET, WATCH and SELECT, which are the first commands that a connection to the source sends.
		text += ". If it is a Sentinel, write " + sentinelsForm + anyMaster
	}
	return text
}

var watchedMaster = regexp.MustCompile(`(?m)^master\d+:name=([\w.:-]+),`)

// sentinelError returns the error for a source address that turns out to be a Sentinel. info is the Sentinel's reply to
// INFO, or "", from which the advice takes the master's name.
func sentinelError(info string) error {
	name := anyMaster
	if masters := watchedMaster.FindAllStringSubmatch(info, 2); len(masters) == 1 {
		name = masters[0][1]
	}
	return refuse("it is a Sentinel, which has no keys: name all Sentinels and their master, as in %s%s", sentinelsForm, name)
}
