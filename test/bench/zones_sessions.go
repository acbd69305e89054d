package main

import (
	"errors"
	"fmt"
	"strings"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// zoneSessions returns how many sessions are in use in each zone, and in no other, as behind a load balancer that keeps a user
// in one zone. They are so many that a user requests a page every ten seconds, and at least 1,000.
func (t zoneTrial) zoneSessions() int { return max(1000, int(10*zoneLoads[t.load].rate)) }

// site returns the sessions that a trial uses. Each trial has its own, so that none finds sessions that another has just written.
func (t zoneTrial) site() site {
	kind := zoneLoads[t.load].kind
	if t.setting == loopback {
		kind = sessions.Express
	}
	return site{kind: kind, prefix: t.store.name + ":" + t.load + ":", count: zoneCount * t.zoneSessions()}
}

// populate gives each cluster and each Redis the sessions that are not in use: those of Express, under their preset.
func (w *world) populate() error {
	var servers []*harness.Node
	for _, c := range w.clusters() {
		lead, err := c.Leader()
		if err != nil {
			return err
		}
		servers = append(servers, lead)
	}
	for name := range w.redisAddrs { // the primaries
		servers = append(servers, w.redis[name])
	}
	return expressSite(w.o.sessions).populate(servers...)
}

// prepare sets a trial's policies and stores its sessions. It returns errors.ErrUnsupported if the server refuses its touch policy.
func (w *world) prepare(t zoneTrial) (err error) {
	server := w.redis[t.store.redis]
	if server == nil {
		server, err = w.clusters()[t.store.build()].Leader()
	}
	if err == nil && t.store.touch != "" {
		err = setTouch(server, t.site().prefix, t.store.touch)
	}
	if err == nil && zoneLoads[t.load].php {
		err = preparePHP(server)
	}
	if err != nil {
		return err
	}
	return t.site().storeInUse(server)
}

// setTouch sets the policy TOUCH of a prefix. Only local touches may be refused, because every release has the others.
func setTouch(server *harness.Node, prefix, touch string) error {
	return wait.Within(wait.Timeout, func() error {
		_, err := server.Do("POLICY", "SET", prefix, "TOUCH", touch)
		refusal, _ := errors.AsType[harness.Error](err)
		switch {
		case err == nil:
			return nil
		case strings.Contains(string(refusal), "needs cluster version"): // a new cluster is about to raise it
			return err
		case strings.HasPrefix(string(refusal), "ERR") && strings.HasSuffix(touch, ",local"):
			return wait.GiveUp(fmt.Errorf("%w: %w", errors.ErrUnsupported, err))
		}
		return wait.GiveUp(err)
	})
}
