package main

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// keyPrefix begins the keys of a trial. Each load has its own, so that none finds sessions that another has just written.
func (t zoneTrial) keyPrefix() string { return t.store.prefix() + t.load + ":" }

// session returns one of activeUsers. Across zones its id looks like one of express-session, which an archive cannot compress.
func (t zoneTrial) session(number int) webSession {
	id := fmt.Sprintf("%012d", number)
	if t.setting != loopback {
		hash := sha256.Sum256([]byte(id))
		id = base64.RawURLEncoding.EncodeToString(hash[:24])
	}
	return webSession{key: t.keyPrefix() + id, now: time.Now()}
}

// prepare sets a trial's policy and stores its sessions. It returns errors.ErrUnsupported if the server refuses the policy.
func (w *world) prepare(t zoneTrial) (err error) {
	server := w.redis[t.store.redis]
	if server == nil {
		server, err = w.clusters()[t.store.build()].Leader()
	}
	if err == nil && t.store.touch != "" {
		err = setTouch(server, t.store)
	}
	if err == nil && zoneLoads[t.load].php {
		err = preparePHP(server)
	}
	if err != nil {
		return err
	}
	ttl := ttlSeconds
	if t.setting == loopback {
		ttl = webTTL
	}
	create := func(i int) []string { return []string{"SET", t.session(i).key, t.session(i).value()} }
	if zoneLoads[t.load].hash {
		create = func(i int) []string { return t.session(i).createHash() }
	}
	expire := func(i int) []string { return []string{"EXPIRE", t.session(i).key, ttl} }
	// A first deadline is exact, and only its extension gets the slack that a session in use has.
	for _, command := range []func(int) []string{create, expire, expire} {
		err = errors.Join(err, harness.Fill(server.Addr, activeUsers, command))
	}
	return err
}

// setTouch sets the policy of a store. Only local touches may be refused, because every release has the others.
func setTouch(server *harness.Node, s zoneStore) error {
	return wait.Within(wait.Timeout, func() error {
		_, err := server.Do("POLICY", "SET", s.prefix(), "TOUCH", s.touch)
		refusal, _ := errors.AsType[harness.Error](err)
		switch {
		case err == nil:
			return nil
		case strings.Contains(string(refusal), "needs cluster version"): // a new cluster is about to raise it
			return err
		case strings.HasPrefix(string(refusal), "ERR") && strings.HasSuffix(s.touch, ",local"):
			return wait.GiveUp(fmt.Errorf("%w: %w", errors.ErrUnsupported, err))
		}
		return wait.GiveUp(err)
	})
}
