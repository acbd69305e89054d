package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Answer is a node's verdict on whether it may stop. Only a node that is in contact with a majority gives one.
type Answer struct {
	MayStop bool
	Working []string // ids of the voters that currently acknowledge log entries
}

// ErrLoginRefused is wrapped by an error of Hold's callback ask if the node runs, but refuses the hook's login.
var ErrLoginRefused = errors.New("the node refuses the login")

const (
	holdInterval  = time.Second      // time between two polls in Hold; also the resolution of Pod.Deadline
	podsTimeout   = 5 * time.Second  // bounds one reading of all pods from the API server
	answerTimeout = 10 * time.Second // how long Hold keeps asking a node that gives no Answer; longer than an election
	stopReserve   = time.Minute      // final part of the pod's grace period, which Hold leaves for the node to drain and leave the cluster
	assumedGrace  = 4 * time.Minute  // the chart's default grace period, which applies while the pod's own is unknown

	// accountTimeout is how long Hold continues after errNoAccount has begun. The account of an uninstalled release never
	// returns, but an API server that is starting may refuse a valid token for a moment.
	accountTimeout = 20 * time.Second
)

// Hold blocks until the pod named self can stop without costing the cluster its majority, or until it is clear that the
// stop is not a mere restart (see isRestart). It polls two callbacks: readPods returns the StatefulSet's pods, and ask
// returns the node's verdict. Neither callback's failure counts as consent. Without the pods, the node's verdict alone
// decides, and if the node refuses the login, all other pods must be ready.
//
// Kubernetes stops the pod whatever the result, so an error only says that Hold has given up. Either the grace period
// is running out, or the service account is gone, or ask keeps failing, which it is meant to do when the cluster has no
// majority left to protect.
func Hold(self string, readPods func(context.Context) ([]Pod, error), ask func() (Answer, error)) error {
	var pods []Pod // the result of the last successful readPods
	own := Pod{Grace: assumedGrace}
	begun := time.Now()
	for answered, hadAccount := begun, begun; ; time.Sleep(holdInterval) {
		// Wait at least one interval: of two pods that are deleted in the same second, each must see the other's
		// deletion before they decide which stops first.
		settled := time.Since(begun) >= holdInterval

		ctx, cancel := context.WithTimeout(context.Background(), podsTimeout)
		read, podsErr := readPods(ctx)
		cancel()
		if podsErr == nil {
			pods = read
			own = find(pods, self)
			if !isRestart(own, pods) {
				return nil
			}
		}
		if !errors.Is(podsErr, errNoAccount) {
			hadAccount = time.Now()
		}

		answer, askErr := ask()
		var mayStop bool
		switch {
		case askErr == nil:
			answered = time.Now()
			mayStop = answer.MayStop && !waitsInLine(own, pods, answer.Working)
		case errors.Is(askErr, ErrLoginRefused):
			answered = time.Now()
			mayStop = podsErr == nil && othersAreReady(own, pods)
		case time.Since(answered) >= answerTimeout:
			return fmt.Errorf("stopping unchecked: %w", askErr)
		}
		switch {
		case mayStop && settled:
			return nil
		case time.Since(hadAccount) >= accountTimeout:
			return fmt.Errorf("stopping although the cluster may need this node, because it seems to be uninstalled: %w", podsErr)
		case time.Since(begun) >= own.Grace-stopReserve:
			return errors.Join(errors.New("stopping although the cluster may need this node: the grace period is running out"), podsErr, askErr)
		}
	}
}

func find(pods []Pod, name string) Pod {
	for _, p := range pods {
		if p.Name == name {
			return p
		}
	}
	return Pod{}
}

// isRestart reports whether this node's own pod was deleted in order to be recreated, in a cluster that keeps running.
// That is not the case if a failed Kubernetes probe stops it, if a scale-down removes it, or if all pods are stopping.
func isRestart(own Pod, pods []Pod) bool {
	return own.isDeleted() && slices.ContainsFunc(pods, func(p Pod) bool { return !p.isDeleted() && !p.Missing })
}

// othersAreReady reports whether all pods but this node's own are ready, and none of them is stopping.
func othersAreReady(own Pod, pods []Pod) bool {
	return !slices.ContainsFunc(pods, func(p Pod) bool { return p.Name != own.Name && (!p.Ready || p.isDeleted()) })
}

// waitsInLine reports whether this node's own pod has to wait for another deleted pod to stop first. Two nodes that ask
// at the same time are both told that they may stop, so deleted pods stop in the order of their deadlines, then names.
// Only the nodes listed in Answer.Working take part. A broken node does not wait, because the pods ahead of it may be
// waiting for its replacement.
func waitsInLine(own Pod, pods []Pod, working []string) bool {
	isAhead := func(p Pod) bool {
		order := cmp.Or(p.Deadline.Compare(own.Deadline), cmp.Compare(p.Name, own.Name))
		return p.isDeleted() && slices.Contains(working, p.Name) && order < 0
	}
	return slices.Contains(working, own.Name) && slices.ContainsFunc(pods, isAhead)
}
