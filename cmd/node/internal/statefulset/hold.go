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

const (
	holdInterval  = time.Second      // time between two polls in Hold; also the resolution of Pod.Deadline
	podsTimeout   = 5 * time.Second  // bounds one reading of all pods from the API server
	answerTimeout = 10 * time.Second // how long Hold keeps asking a node that gives no Answer; longer than an election
	stopReserve   = time.Minute      // final part of the pod's grace period, which Hold leaves for the node to drain and leave the cluster
)

// Hold blocks until the pod named self can stop without costing the cluster its majority, or until it is clear that the
// stop is not a mere restart (see isRestart). It polls two callbacks: readPods returns the StatefulSet's pods, and ask
// returns the node's verdict.
//
// Kubernetes stops the pod whatever the result, so an error only says that Hold has given up. Either the grace period
// is running out, or ask keeps failing, which it is meant to do when the cluster has no majority left to protect.
func Hold(self string, readPods func(context.Context) ([]Pod, error), ask func() (Answer, error)) error {
	var pods []Pod // the result of the last successful readPods
	var own Pod
	begun := time.Now()
	for answered := begun; ; time.Sleep(holdInterval) {
		// Wait at least one interval: of two pods that are deleted in the same second, each must see the other's
		// deletion before they decide which stops first.
		settled := time.Since(begun) >= holdInterval

		ctx, cancel := context.WithTimeout(context.Background(), podsTimeout)
		read, err := readPods(ctx)
		cancel()
		if err == nil {
			pods = read
			own = find(pods, self)
			if !isRestart(own, pods) {
				return nil
			}
		}

		answer, err := ask()
		switch {
		case err == nil:
			answered = time.Now()
		case time.Since(answered) >= answerTimeout:
			return fmt.Errorf("stopping unchecked: %w", err)
		}
		if err == nil && settled && answer.MayStop && !waitsInLine(own, pods, answer.Working) {
			return nil
		}
		if own.isDeleted() && time.Since(begun) >= own.Grace-stopReserve {
			return errors.New("stopping although the cluster may need this node: the grace period is running out")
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
	return own.isDeleted() && slices.ContainsFunc(pods, func(p Pod) bool { return !p.isDeleted() })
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
