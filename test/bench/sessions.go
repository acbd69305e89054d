package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"holdfast/test/internal/sessions"
	"holdfast/test/kit/harness"
)

var ttlSeconds = strconv.Itoa(int(sessions.TTL.Seconds()))

// site is the sessions of one application in a store.
type site struct {
	kind   sessions.Kind
	prefix string // of its keys; "" for the framework's own
	count  int
}

func expressSite(count int) site { return site{kind: sessions.Express, count: count} }

func (s site) key(number int) string {
	key := s.kind.Key(number)
	if s.prefix == "" {
		return key
	}
	return s.prefix + strings.TrimPrefix(key, s.kind.Prefix())
}

// anyVersion returns the version for a save, so that it changes the session.
func anyVersion() int { return 1 + rand.IntN(1<<30) }

// populate gives several servers the preset and the sessions of a site without a prefix, all at once.
func (s site) populate(servers ...*harness.Node) error {
	var fills errgroup.Group
	for _, server := range servers {
		fills.Go(func() error {
			if err := s.kind.Populate(server, s.count); err != nil {
				return fmt.Errorf("fill %s: %w", server, err)
			}
			return nil
		})
	}
	return fills.Wait()
}

// storeInUse sets the preset of a site that has a prefix, and stores its sessions. It then extends them, because a first
// deadline is exact, and only its extension gets the slack of a touch policy.
func (s site) storeInUse(server *harness.Node) error {
	err := s.kind.SetPreset(server, "PREFIX", s.prefix)
	if err != nil {
		return err
	}
	create := func(i int) []string {
		command := s.kind.Create(i)[0]
		command[1] = s.key(i)
		return command
	}
	extend := func(i int) []string { return []string{"EXPIRE", s.key(i), ttlSeconds} }
	passes := []func(int) []string{create, extend}
	if s.kind == sessions.Spring { // its first command sets no deadline
		passes = append(passes, extend)
	}
	for _, pass := range passes {
		if err := harness.Fill(server.Addr, s.count, pass); err != nil {
			return err
		}
	}
	return nil
}
