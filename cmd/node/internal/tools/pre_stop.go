package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"holdfast/cluster/health"
	"holdfast/cmd/node/internal/statefulset"
)

// preStopCommand is "holdfast pre-stop", the preStop hook of a StatefulSet's pod. It delays the pod's termination until
// its node may stop.
type preStopCommand struct {
	nodeAPI
	ID string `help:"Hold the node with this id, which is its pod's name." placeholder:"ID"`
}

func (preStopCommand) Help() string {
	return `This is the Helm chart's preStop hook. It waits until may-stop says yes and the pods that were deleted
earlier have stopped, but leaves the node the last minute of the pod's grace period. It does not wait
if a scale-down removes the pod or all pods are stopping. It waits 10 s at most if the node has no majority
or does not answer. If Kubernetes denies it access, it waits for may-stop alone: for 3 minutes at most,
or 20 s if the service account is gone, as after an uninstall. If the node refuses its login, it waits
until all other pods are ready. The exit status is 1 if it has given up.`
}

// preStopTimeout bounds each request of pre-stop, so that a hung node does not use up the pod's grace period. A node's
// health check normally takes at most 2.4 s.
const preStopTimeout = 5 * time.Second

func (c *preStopCommand) Run() error {
	set, err := statefulset.OfPod(c.ID)
	if err != nil {
		return err
	}
	c.givesVerdict = true
	c.Timeout = min(c.Timeout, preStopTimeout)
	var warning sync.Once
	readPods := func(ctx context.Context) ([]statefulset.Pod, error) {
		pods, err := set.Pods(ctx)
		if err != nil {
			warning.Do(func() { fmt.Fprintln(os.Stderr, "holdfast: the pods cannot be read, so only the node is asked:", err) })
		}
		return pods, err
	}
	return statefulset.Hold(c.ID, readPods, c.ask)
}

func (c *preStopCommand) ask() (answer statefulset.Answer, err error) {
	view, err := c.cluster(context.Background())
	if errors.As(err, new(accessError)) {
		return answer, fmt.Errorf("%w: %w", statefulset.ErrLoginRefused, err)
	}
	if err != nil {
		return answer, err
	}
	if view.FailuresTolerated < 0 {
		return answer, errors.New("the node has no majority")
	}
	for _, m := range view.Members {
		if m.ID == c.ID && m.MayStop != nil {
			answer.MayStop = m.MayStop.Yes
		}
		if m.Voter && (m.State == string(health.Up) || m.State == string(health.Slow)) {
			answer.Working = append(answer.Working, m.ID)
		}
	}
	return answer, nil
}
