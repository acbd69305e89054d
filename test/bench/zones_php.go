package main

import (
	"golang.org/x/sync/errgroup"

	"holdfast/test/kit/harness"
)

const phpWorkers = 8

// PHP has a user of its own, so that the other loads need no password.
var (
	createPHPUser = []string{"ACL", "SETUSER", "php", "on", ">the-password", "~*", "+@all"}
	logInAsPHP    = exchange{args: []string{"AUTH", "php", "the-password"}, valid: isOK}
)

// phpPages sends what PHP-FPM without persistent connections sends for a number of pages.
func phpPages(addr string, t zoneTrial, pages int) error {
	var workers errgroup.Group
	workers.SetLimit(phpWorkers)
	for i := range pages {
		workers.Go(func() error { return phpPage(addr, t.session(i%activeUsers)) })
	}
	return workers.Wait()
}

func phpPage(addr string, s webSession) error {
	conn, err := harness.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := connection{conn: conn}
	for _, e := range []exchange{logInAsPHP, s.get(), s.set()} {
		err = c.do([]exchange{e})
		if err != nil {
			return err
		}
	}
	return nil
}
