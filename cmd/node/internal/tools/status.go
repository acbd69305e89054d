package tools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"

	"holdfast/cluster/health"
	"holdfast/cmd/node/internal/fleet"
)

// statusCommand is "holdfast status", which prints the cluster's health and members, like the web console's overview.
type statusCommand struct {
	nodeAPI
	JSON bool `name:"json" env:"-" help:"Print the node's whole answer as JSON."`
}

func (statusCommand) Help() string {
	return `The view is that of the first of --nodes that answers, which must run with --http. In a node's
container no flag is needed, and on its host the settings file supplies the address and the password:

    sudo holdfast status --config /etc/holdfast/holdfast.conf

The exit status is 1 if the node does not answer or the cluster's health is critical, as it is whenever
a test write fails. A warning leaves it 0. Before you stop a node, ask holdfast may-stop.`
}

func (s *statusCommand) Run() error {
	view, err := s.cluster(context.Background())
	if err != nil {
		return err
	}
	if s.JSON {
		err = printJSON(view.raw)
	} else {
		err = view.print(os.Stdout)
	}
	if err == nil && view.Health.Level == "critical" {
		err = errors.New("the cluster's health is critical")
	}
	return err
}

// clusterView is the answer to GET /api/v1/cluster.
type clusterView struct {
	Health struct {
		Level, Summary, Remedy string
		Findings               []struct{ Level, Summary, Remedy string }
	}
	Hints             []string
	Upgrade           *health.Upgrade // nil if the answering node is of release 0.5.0 or earlier
	Checked           string          // what the coverage check of the session policies has read
	Members           []memberView
	FailuresTolerated int // how many more voters may fail; negative without a majority
	raw               json.RawMessage
}

type memberView struct {
	ID, Address, State string
	// whether the member may be stopped; nil if the answering node is of release 0.1.0, which sends neither MayStop nor
	// State
	MayStop                           *stopVerdict
	Self, Up, Leader, Voter, Diverged bool
	Lag                               uint64
	Report                            *struct {
		Version             string
		Memory, MemoryLimit int64
		Agents              []fleet.Row
	}
}

type stopVerdict struct {
	Yes    bool
	Reason string
}

func (v *clusterView) print(out io.Writer) error {
	fmt.Fprintln(out, terminalSafe(v.Health.Summary))
	if v.Health.Remedy != "" {
		fmt.Fprintln(out, terminalSafe(v.Health.Remedy))
	}
	for _, f := range v.Health.Findings[min(1, len(v.Health.Findings)):] { // skip the first finding, which Health.Summary has shown
		fmt.Fprintf(out, "Also (%s): %s %s\n", terminalSafe(f.Level), terminalSafe(f.Summary), terminalSafe(f.Remedy))
	}
	if len(v.Health.Findings) > 0 && v.FailuresTolerated > 0 { // without a finding, or without a spare, Health.Summary says it
		fmt.Fprintf(out, "Voters that can still fail: %d.\n", v.FailuresTolerated)
	}
	for _, hint := range v.Hints {
		fmt.Fprintln(out, "Hint:", terminalSafe(hint))
	}
	fmt.Fprintln(out)
	err := printMembers(out, v.Members)
	if agents := describeFleet(fleetOf(v.Members)); agents != "" {
		fmt.Fprintf(out, "\n%s\n", agents)
	}
	if v.Checked != "" {
		fmt.Fprintf(out, "\n%s\n", terminalSafe(v.Checked))
	}
	return err
}

func printMembers(out io.Writer, members []memberView) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tADDRESS\tROLE\tSTATE\tLAG\tMEMORY\tAGENTS\tVERSION")
	serving := fleetOf(members).Serving
	for _, m := range members {
		figures := "-\t-\t-\t-" // placeholders for a node that is down, whose last figures are stale
		if r := m.Report; r != nil && m.Up {
			memory := fmt.Sprint(r.Memory >> 20)
			if r.MemoryLimit > 0 {
				memory += fmt.Sprint("/", r.MemoryLimit>>20)
			}
			agents := "-"
			if count, known := serving[m.ID]; known {
				agents = strconv.Itoa(count)
			}
			figures = fmt.Sprintf("%d\t%s MiB\t%s\t%s", m.Lag, memory, agents, terminalSafe(r.Version))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", terminalSafe(m.ID), terminalSafe(cmp.Or(m.Address, "-")), m.role(), m.state(), figures)
	}
	return w.Flush()
}

func (m memberView) role() string {
	switch {
	case m.Leader && m.Up:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

func (m memberView) state() string {
	switch {
	case m.State != "":
		return terminalSafe(m.State)
	case !m.Up:
		return "down"
	case m.Diverged:
		return "quarantined"
	}
	return "up"
}

func printJSON(value any) error {
	document, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Printf("%s\n", document)
	return err
}

// terminalSafe returns text from the network, quoted if it has unprintable characters that could control the terminal
// or break a table.
func terminalSafe(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}
