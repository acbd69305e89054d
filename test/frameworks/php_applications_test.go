//go:build long

package frameworks

import (
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/test/kit/wait"
)

// The account that each phpApplication has.
const (
	phpUser     = "lovelace"
	phpPassword = "analytical-engine"
)

// phpApplication is an application from Debian, with what its user does.
type phpApplication struct {
	name   string
	root   string // the document root, below usr/share
	cookie string // has the id of PHP's session

	// copyOutlivesLogout is set if a cookie holds the encrypted password, with which the application logs in again.
	copyOutlivesLogout bool

	configure  func(t *testing.T, dir string)
	logIn      func(*phpBrowser) error
	work       func(b *phpBrowser, round int) error // fails without the session; rounds count from 1
	download   func(*phpBrowser) error              // may be nil
	logOut     func(*phpBrowser) error
	isLoggedIn func(*phpBrowser) (bool, error)
}

// Debian's SimpleSAMLphp, DokuWiki and phpMyAdmin log in, work through a killed leader and log out with each of PHP's recipes.
// Their statuses and cookies are those that they send with PHP's file handler.
func TestPHPApplications(t *testing.T) {
	applications := []phpApplication{simpleSAMLphp(), dokuWiki(), phpMyAdmin(startMariaDB(t))}
	d := deploy(t)
	var all phpInstallations
	for _, application := range applications {
		control := installPHP(t, application, phpSetup{name: "the file handler"})
		all = append(all, control)
		for _, setup := range phpSetups(t, d.agent.Addr) {
			installation := installPHP(t, application, setup)
			installation.control = control
			installation.store = d.operator
			all = append(all, installation)
		}
	}

	all.step(t, "login", (*phpInstallation).checkLogin)
	all.step(t, "download", (*phpInstallation).checkDownload)
	all.workWhile(t, func() {
		all.awaitWork(t)
		must(t, d.leader().Kill())
		all.awaitWork(t)
		must(t, d.Start())
		all.awaitWork(t)
	})
	all.step(t, "logout", (*phpInstallation).checkLogout)
	all.step(t, "comparison", (*phpInstallation).compareWithControl)
}

// phpInstallations go through each step of the test together, so that they share one killed leader.
type phpInstallations []*phpInstallation

// step runs a check at the same time at all installations that have not failed yet.
func (all phpInstallations) step(t *testing.T, name string, check func(*phpInstallation) error) {
	var running sync.WaitGroup
	for _, i := range all {
		if i.failed.Load() {
			continue
		}
		running.Go(func() {
			i.browser.step = name
			if err := check(i); err != nil {
				i.failed.Store(true)
				t.Errorf("%s with %s: %s: %v\nPHP's log:\n%.3000s", i.name, i.setup, name, err, i.errorLog())
			}
		})
	}
	running.Wait()
}

// workWhile has all users work without a pause while a function runs.
func (all phpInstallations) workWhile(t *testing.T, while func()) {
	var over atomic.Bool
	var working sync.WaitGroup
	defer working.Wait()
	defer over.Store(true)
	working.Go(func() {
		all.step(t, "work", func(i *phpInstallation) error {
			for ; !over.Load(); i.rounds.Add(1) {
				if err := i.work(i.browser, int(i.rounds.Load())+1); err != nil {
					return err
				}
			}
			return nil
		})
	})
	while()
}

// awaitWork returns when each user has completed some more rounds of work, or has failed.
func (all phpInstallations) awaitWork(t *testing.T) {
	const rounds = 4
	for _, i := range all {
		goal := i.rounds.Load() + rounds
		wait.Until(t, "work at "+i.name+" with "+i.setup, func() bool { return i.rounds.Load() >= goal || i.failed.Load() })
	}
}
