// Drill produces the failover figures (scripts/drill). Clients write and read through every node
// of a cluster. Meanwhile the drill kills, pauses, cuts off, stops and restarts the nodes in turn.
// Then it reports what the clients saw. If a guarantee was broken, the exit status is 1.
//
//   - main.go: flags
//   - kinds.go, goals.go: the table of faults, and how long clients may wait at each
//   - rounds.go: the drill
//   - peers.go, comparison.go: the comparison with other stores (--peers) and its report
//   - agents.go: clients of agents (--agents), and a restart of all nodes
//   - holdfast.go, sentinel.go, etcd.go: the stores. goredis.go, etcdconn.go: their clients.
//   - degrader.go: a slow leader and a hung disk
//   - settings.go: what the report says about the run
//
// The load, the measurement and the report are those of "holdfast drill": see package drill.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"holdfast/internal/drill"
	"holdfast/internal/lan"
)

const usage = `usage: scripts/drill [FLAGS]

Starts three nodes, lets clients write and read through each of them, breaks the nodes
in turn and tells the pauses that clients of the surviving nodes saw, and what was lost.
Exit status 1: an acknowledged write was lost, an increment counted twice, a read was
stale, a message or job was lost or repeated, the nodes' states differ, or a client of a
surviving node got an error.

With --peers it does the same to Redis with Sentinel and to etcd, in turn with Holdfast, and
sets them side by side. The method is described in test/README.md.

`

// options has the flags.
type options struct {
	rounds  int
	clients int
	kinds   string
	seed    uint64
	load    bool
	brief   bool
	plain   bool
	keep    bool
	dir     string
	report  string
	limit   time.Duration
	agents  bool
	peers   bool
	others  int // rounds with the other stores
	stored  int
}

const maxRounds = 1000

func main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", 5, "how often each `kind` of fault comes")
	flag.IntVar(&o.clients, "clients", 10, "clients at each node")
	flag.StringVar(&o.kinds, "kinds", "all", "kinds of fault, separated by commas; `kill` stands for kill-leader and kill-follower, and so on; all leaves out bridge, throttle and hung-disk. There are: "+kindNames())
	flag.Uint64Var(&o.seed, "seed", rand.Uint64N(1e6), "of the order of faults and their victims; random if not given")
	flag.BoolVar(&o.load, "load", false, "full load: clients do not rest between their commands")
	flag.BoolVar(&o.agents, "agents", false, "clients use three agents instead of the nodes, and no client is excused; not with --peers")
	flag.BoolVar(&o.brief, "brief", false, "bring a node back as soon as all clients are served again, and wait less between faults; not with --peers")
	flag.BoolVar(&o.plain, "plain", false, "do not encrypt the connections between the nodes")
	flag.BoolVar(&o.keep, "keep", false, "leave the nodes' data and logs where they are")
	flag.StringVar(&o.dir, "dir", "", "`directory` for data and logs, which stay there; a temporary one if not given")
	flag.StringVar(&o.report, "report", "", "write a report to this HTML `file`")
	flag.DurationVar(&o.limit, "limit", 0, "end after the fault that is under way then, and tell of what was done; twice the estimate and a minute if not given")
	flag.BoolVar(&o.peers, "peers", false, "beside Holdfast, do the same to Redis with Sentinel and to etcd; of the kinds only those of the leader")
	flag.IntVar(&o.others, "peer-rounds", 0, "with --peers, in how many of the `rounds` the others take turns with Holdfast; all if not given")
	flag.IntVar(&o.stored, "sessions", 1_000_000, "store so many `sessions` of Express first, under their preset; with --peers, the other stores stay empty")
	flag.Usage = func() {
		fmt.Fprint(flag.CommandLine.Output(), usage)
		flag.PrintDefaults()
		fmt.Fprint(flag.CommandLine.Output(), `
Environment: HOLDFAST_BIN (the node's binary; built if not given), HOLDFAST_BASE (ports, as
for scripts/cluster; free ones if not given), HOLDFAST_FLAGS (further flags of every node).
The kinds cut and bridge need a network of the drill's own: Linux with unshare
and ip, and root or a kernel that lets users have namespaces. There the nodes have addresses
of their own and HOLDFAST_BASE does not matter.
`)
	}
	flag.Parse()
	chosen, err := o.check()
	if err != nil {
		fmt.Fprintln(os.Stderr, "drill:", err)
		os.Exit(2)
	}
	good, err := o.run(chosen)
	if err != nil {
		fmt.Fprintln(os.Stderr, "drill:", err)
	}
	if err != nil || !good {
		os.Exit(1)
	}
}

func (o *options) check() ([]kind, error) {
	if o.stored < 0 {
		return nil, errors.New("want no negative number of sessions")
	}
	if o.agents && o.peers {
		return nil, errors.New("want --agents or --peers, not both")
	}
	if o.brief && o.peers {
		return nil, errors.New("want --brief or --peers, not both")
	}
	if flag.NArg() > 0 || o.rounds < 1 || o.rounds > maxRounds || o.clients < 1 || o.limit < 0 {
		return nil, fmt.Errorf("want no arguments, 1 to %d rounds, at least one client and no negative limit", maxRounds)
	}
	if o.others == 0 {
		o.others = o.rounds
	}
	if o.others < 1 || o.others > o.rounds {
		return nil, fmt.Errorf("want 1 to %d rounds of the peers", o.rounds)
	}
	if err := drill.CheckWritable(o.report); err != nil {
		return nil, err
	}
	chosen, err := parseKinds(o.kinds)
	if o.kinds == "all" {
		chosen = slices.DeleteFunc(slices.Clone(chosen), func(k kind) bool { return k.isDegradation() || k.isBridge() })
	}
	if slices.ContainsFunc(chosen, kind.isDegradation) && !chosen[0].isDegradation() { // they are the last rows
		return nil, errors.New("want throttle and hung-disk in a run of their own, because it intercepts every fsync")
	}
	if !o.agents {
		chosen = slices.DeleteFunc(slices.Clone(chosen), func(k kind) bool { return k.agents })
	}
	if err == nil && len(chosen) == 0 {
		return nil, fmt.Errorf("%s needs --agents", o.kinds)
	}
	if err != nil || !needCut(chosen) || lan.Inside() {
		return chosen, err
	}
	err = lan.Isolate()
	if o.kinds != "all" {
		return nil, err
	}
	fmt.Printf("drill: no wire is cut: %v\n", err)
	var rest []kind
	for _, k := range chosen {
		if !k.cut {
			rest = append(rest, k)
		}
	}
	return rest, nil
}

// run runs the drill and reports whether all guarantees were kept. An interrupt ends the drill after
// the fault that is in progress. The report then has what was done.
func (o *options) run(chosen []kind) (good bool, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second interrupt ends the process, and with it the nodes

	dir := o.dir
	if dir == "" {
		if dir, err = os.MkdirTemp("", "holdfast-drill-"); err != nil {
			return false, err
		}
	} else if err = os.MkdirAll(dir, 0o700); err != nil {
		return false, err
	}
	defer func() {
		if o.dir != "" || o.keep || err != nil || !good {
			fmt.Println("data and logs:", dir)
		} else {
			os.RemoveAll(dir)
		}
	}()
	if o.peers {
		return o.compare(ctx, dir, chosen)
	}
	return o.drill(ctx, dir, chosen)
}

// limited returns a context that ends at the time limit. It prints the limit, and the estimated
// time.
func (o *options) limited(ctx context.Context, estimate time.Duration) (context.Context, context.CancelFunc) {
	limit := o.limit
	if limit == 0 {
		limit = 2*estimate + time.Minute
	}
	fmt.Printf("drill: about %s, at most %s\n", drill.Length(estimate), drill.Length(limit))
	return context.WithTimeout(ctx, limit)
}

// shortened says why the run ends before its next fault; "": it does not.
func shortened(ctx context.Context) string {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "ended by its limit of time"
	case ctx.Err() != nil:
		return "interrupted"
	}
	return ""
}

// rest is how long a client waits between two rounds of its commands, unless --load is set. Then
// two processors are idle most of the time, and a fault still affects some clients.
const rest = 50 * time.Millisecond

func (o *options) interval() time.Duration {
	if o.load {
		return 0
	}
	return rest
}

func (o *options) crowd() string {
	if o.agents {
		return fmt.Sprintf("%d clients at each of three agents", o.clients)
	}
	return fmt.Sprintf("%d clients at each", o.clients)
}

func (o *options) pace() string {
	if o.load {
		return "without a rest"
	}
	return fmt.Sprintf("resting %v between their commands", rest)
}
