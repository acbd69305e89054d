package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// mayStopCommand is "holdfast may-stop", which checks that writes can continue without a given node. Operators run it
// before each step of a rolling restart.
type mayStopCommand struct {
	nodeAPI
	ID   string        `arg:"" optional:"" help:"Ask about the node with this id. Default: the node that is asked."`
	Wait time.Duration `env:"-" help:"Keep asking for this long until the answer is yes. Default: ask once." placeholder:"DURATION"`
}

func (mayStopCommand) Help() string {
	return `The node that is asked commits a test write and sees which voters store it. The exit status is 0 if
a majority of the voters does so without ID, and 1 otherwise: also for the only voter, while writes
fail already, and if nobody can tell. In a node's container no flag is needed.

    holdfast may-stop --wait 5m && systemctl restart holdfast

The answer reserves nothing, so stop one node at a time, and ask again before the next.`
}

const mayStopInterval = 500 * time.Millisecond

func (c *mayStopCommand) Run() error {
	c.givesVerdict = true
	if c.ID == "" {
		c.IgnoreNodesVariable()
	}
	if c.ID == "" && c.namesSeveral() {
		return errors.New("with several nodes to ask, name the one that is to stop: holdfast may-stop ID")
	}
	deadline := time.Now().Add(c.Wait)
	for attempt := 1; ; attempt++ {
		why, err := c.mayStop(context.Background(), c.ID)
		if err == nil {
			fmt.Println(why)
			return nil
		}
		if time.Until(deadline) <= 0 {
			return err
		}
		if attempt == 1 {
			fmt.Fprintf(os.Stderr, "holdfast: asking again for up to %v; the answer so far: %v\n", c.Wait, err)
		}
		time.Sleep(min(mayStopInterval, time.Until(deadline)))
	}
}

// mayStop asks whether the member id may stop; "" means the node that answers. It returns the reason if so, and an
// error if the member must not stop or the answer is unknown.
func (a *nodeAPI) mayStop(ctx context.Context, id string) (string, error) {
	view, err := a.cluster(ctx)
	if err != nil {
		return "", fmt.Errorf("cannot tell: %w", err)
	}
	for _, m := range view.Members {
		isMeant := m.ID == id || id == "" && m.Self
		switch {
		case !isMeant:
			continue
		case m.MayStop == nil:
			return "", errors.New("cannot tell: the node that was asked runs an earlier release; ask an upgraded one with --http")
		case m.MayStop.Yes:
			return fmt.Sprintf("%s may stop. %s", terminalSafe(m.ID), terminalSafe(m.MayStop.Reason)), nil
		default:
			return "", fmt.Errorf("%s must not stop. %s", terminalSafe(m.ID), terminalSafe(m.MayStop.Reason))
		}
	}
	if id == "" {
		return "", errors.New("cannot tell: the node that was asked is not a member yet")
	}
	return "", fmt.Errorf("cannot tell: the node that was asked knows no member %s", terminalSafe(id))
}
