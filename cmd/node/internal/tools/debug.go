package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/mattn/go-isatty"
)

// debugCommand is "holdfast debug", which writes the archive for a bug report. Package bugreport decides what is in it.
type debugCommand struct {
	File string `arg:"" optional:"" help:"Write to this new file, or with - to standard output. Default: a new file holdfast-debug-*.zip."`
	nodeAPI
}

func (debugCommand) Help() string {
	return `The zip archive has the status, settings, metrics, recent log lines and profiles of every node that
answers. It has no keys, values, user ids or secrets, but it does name hosts, addresses, directories
and ACL users. The command takes a few seconds, needs no majority, and restarts nothing:

    holdfast debug --nodes db1,db2,db3

The ACL user needs the permission for DEBUG, and one node must run with --http. The command names any
node that is missing from the archive. Its exit status is 1 only if it has written no archive.`
}

func (d *debugCommand) Run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if d.File == "-" {
		if isatty.IsTerminal(os.Stdout.Fd()) {
			return errors.New("standard output is a terminal: redirect it, or name a file")
		}
		contents, err := d.writeArchive(ctx, os.Stdout)
		fmt.Fprint(os.Stderr, contents)
		return err
	}
	file, err := d.create()
	if err != nil {
		return err
	}
	contents, err := d.writeArchive(ctx, file)
	if err := errors.Join(err, file.Close()); err != nil {
		os.Remove(file.Name())
		return err
	}
	fmt.Printf("Wrote %s\n%s", file.Name(), contents)
	return nil
}

// create creates the archive's file, which only its owner may read. It never replaces a file.
func (d *debugCommand) create() (*os.File, error) {
	if d.File == "" {
		return os.CreateTemp(".", time.Now().UTC().Format("holdfast-debug-20060102-150405-*.zip"))
	}
	return os.OpenFile(kong.ExpandPath(d.File), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// writeArchive collects the nodes' reports and writes the archive. It returns a description of its contents.
func (d *debugCommand) writeArchive(ctx context.Context, out io.Writer) (contents string, err error) {
	all := debugReports{Reports: map[string][]byte{}, Missing: map[string]string{}}
	err = all.add(ctx, &d.nodeAPI)
	if d.nodes != nil && d.at != nil { // without d.at, all of --nodes have just failed
		all.addOthers(ctx, &d.nodeAPI)
	}
	switch {
	case ctx.Err() != nil:
		return "", errors.New("interrupted")
	case len(all.Reports) > 0:
		return all.write(out)
	case err == nil:
		return "", errForeign
	}
	return "", err
}

// debugReports is the answer to POST /api/v1/debug, or the union of several.
type debugReports struct {
	Reports map[string][]byte // a zip archive for each node id
	Missing map[string]string // the state of each member that has sent none: "down" or "silent"

	unasked []string // the addresses in --nodes whose API has failed while a node was missing
}

// add asks one node for its own report and for those of all nodes that it reaches.
func (r *debugReports) add(ctx context.Context, node *nodeAPI) error {
	var answer debugReports
	if err := node.post(ctx, "debug", url.Values{"have": slices.Collect(maps.Keys(r.Reports))}, &answer); err != nil {
		return err
	}
	maps.Copy(r.Reports, answer.Reports)
	maps.Copy(r.Missing, answer.Missing)
	maps.DeleteFunc(r.Missing, func(id, _ string) bool { return r.Reports[id] != nil })
	return nil
}

// findTimeout bounds the search for the HTTP ports of further nodes, some of which are likely to hang.
const findTimeout = 5 * time.Second

// addOthers asks the other addresses in --nodes if a report seems to be missing. A node that the first one does not reach
// may still answer this process, as in a partition or in a cluster that has not formed.
func (r *debugReports) addOthers(ctx context.Context, first *nodeAPI) {
	servers := splitServers(first.nodes.Server())
	isComplete := func() bool { return len(r.Missing) == 0 && len(r.Reports) >= len(servers) }
	if isComplete() {
		return
	}
	findCtx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	endpoints := make([]*endpoint, len(servers))
	var finding sync.WaitGroup
	for i, server := range servers {
		finding.Go(func() {
			if at, err := findEndpoint(findCtx, server); err == nil {
				endpoints[i] = at
			}
		})
	}
	finding.Wait()
	for i, at := range endpoints {
		if at == nil || r.add(ctx, &nodeAPI{at: at, Timeout: first.Timeout}) != nil {
			r.unasked = append(r.unasked, servers[i].URLs[0].Address)
		}
	}
	if isComplete() {
		r.unasked = nil
	}
}
