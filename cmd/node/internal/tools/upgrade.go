package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"

	"holdfast/cluster/health"
	"holdfast/cmd/node/internal/flagvalue"
)

// upgradeCommand is "holdfast upgrade", which shows what is left of an upgrade, and ends or prolongs the rollback window.
type upgradeCommand struct {
	nodeAPI
	Status upgradeStatus `cmd:"" default:"1" help:"Say until when a rollback works, and list what is left to do. This is the default."`
	Finish upgradeFinish `cmd:"" help:"Raise the cluster version now. After that, you cannot roll back."`
	Hold   upgradeHold   `cmd:"" help:"Keep a rollback possible for longer than a day."`
}

func (upgradeCommand) Help() string {
	return `An upgrade has three steps: upgrade the nodes, upgrade the agents, and finish. This command installs and
restarts nothing. A day after the last node is upgraded, the cluster version rises by itself, which turns the
new features on and makes a rollback impossible.

    holdfast upgrade
    holdfast upgrade hold 7d
    holdfast upgrade finish`
}

// AfterApply is kong's hook. It makes the subcommands skip the nodes that are not upgraded yet, or rolled back.
func (u *upgradeCommand) AfterApply() error {
	u.minRelease = "0.6.0"
	return nil
}

type upgradeStatus struct{}

func (upgradeStatus) Run(u *upgradeCommand) error {
	view, err := u.cluster(context.Background())
	if err != nil {
		return err
	}
	if view.Upgrade == nil {
		return errors.New("the node that was asked runs release 0.5.0 or earlier, which cannot tell: upgrade it, or ask an upgraded one")
	}
	printUpgrade(os.Stdout, view)
	return nil
}

func printUpgrade(out io.Writer, view *clusterView) {
	fmt.Fprintln(out, terminalSafe(view.Upgrade.Summary))
	if len(view.Upgrade.Steps) > 0 {
		fmt.Fprintln(out, "\nLeft to do:")
	}
	for i, step := range view.Upgrade.Steps {
		fmt.Fprintf(out, "%d. %s\n   %s\n", i+1, terminalSafe(step.Summary), terminalSafe(step.Remedy))
	}
	isComplete := len(view.Members) > 0
	for _, m := range view.Members {
		if !m.Up {
			fmt.Fprintf(out, "%s does not answer, so its release, its agents and its ACL file are not checked.\n", terminalSafe(m.ID))
			isComplete = false
		}
	}
	if isComplete && len(view.Upgrade.Steps) == 0 {
		fmt.Fprintln(out, allDone(view.Upgrade))
	}
}

func allDone(u *health.Upgrade) string {
	if u.Version < u.Latest {
		return "Nothing else is left to do."
	}
	return "Nothing is left to do."
}

type upgradeFinish struct{}

func (upgradeFinish) Run(u *upgradeCommand) error { return u.change("upgrade/finish", nil) }

type upgradeHold struct {
	Duration string `arg:"" help:"Keep the cluster version for at least this long from now, such as 36h or 7d."`
}

func (h *upgradeHold) Run(u *upgradeCommand) error {
	duration, err := flagvalue.Duration(h.Duration)
	if err != nil {
		return fmt.Errorf("hold %s: %w", terminalSafe(h.Duration), err)
	}
	return u.change("upgrade/hold", url.Values{"for": {duration.String()}})
}

// change sends an action, and then shows its result.
func (u *upgradeCommand) change(route string, form url.Values) error {
	if err := u.post(context.Background(), route, form, &struct{}{}); err != nil {
		return err
	}
	return upgradeStatus{}.Run(u)
}
