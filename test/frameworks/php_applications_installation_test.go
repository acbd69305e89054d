//go:build long

package frameworks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/test/kit/harness"
	"holdfast/test/kit/wait"
)

// phpInstallation is an application that runs with one phpSetup, and the browser of its user.
type phpInstallation struct {
	phpApplication
	setup   string
	dir     string
	browser *phpBrowser
	control *phpInstallation // the same application with the file handler; nil in that one
	store   *harness.Node    // nil with the file handler
	rounds  atomic.Int64     // of work that have succeeded
	failed  atomic.Bool
}

func (i *phpInstallation) checkLogin() error {
	if err := i.logIn(i.browser); err != nil {
		return err
	}
	return i.wantLogin(i.browser, true)
}

func (i *phpInstallation) checkDownload() error {
	if i.download == nil {
		return nil
	}
	return i.download(i.browser)
}

func (i *phpInstallation) checkLogout() error {
	if err := i.wantLogin(i.browser, true); err != nil {
		return fmt.Errorf("beforehand: %w", err)
	}
	copied := i.browser.clone()
	if err := i.logOut(i.browser); err != nil {
		return err
	}
	if err := i.wantStoredUser(copied.cookie(i.cookie), false); err != nil {
		return err
	}
	if err := i.wantLogin(i.browser, false); err != nil {
		return err
	}
	if err := i.wantLogin(copied, i.copyOutlivesLogout); err != nil {
		return fmt.Errorf("with a copy of the old cookies: %w", err)
	}
	return nil
}

// wantLogin checks whether a browser is logged in, by a page and by its stored session.
func (i *phpInstallation) wantLogin(b *phpBrowser, want bool) error {
	got, err := i.isLoggedIn(b)
	if err != nil {
		return err
	}
	if got != want {
		return fmt.Errorf("logged in: got %v, want %v", got, want)
	}
	return i.wantStoredUser(b.cookie(i.cookie), want)
}

// wantStoredUser checks whether a session names the user. It waits, because PHP may save a session after the response.
func (i *phpInstallation) wantStoredUser(id string, want bool) error {
	return wait.Within(wait.Timeout, func() error {
		session, err := i.storedSession(id)
		if err != nil {
			return err
		}
		if got := strings.Contains(session, phpUser); got != want {
			return fmt.Errorf("the stored session %q names the user: got %v, want %v", id, got, want)
		}
		return nil
	})
}

// storedSession returns the data of a session, which is empty if the session does not exist.
func (i *phpInstallation) storedSession(id string) (string, error) {
	if i.store != nil {
		reply, err := i.store.Do("GET", "PHPREDIS_SESSION:"+id)
		session, _ := reply.(string)
		return session, err
	}
	session, err := os.ReadFile(filepath.Join(i.dir, "sessions", "sess_"+id))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return string(session), err
}

func (i *phpInstallation) compareWithControl() error {
	if i.control == nil || i.control.failed.Load() {
		return nil
	}
	files, err := os.ReadDir(filepath.Join(i.dir, "sessions"))
	problems := []error{err}
	for _, file := range files {
		problems = append(problems, fmt.Errorf("PHP wrote the session file %s", file.Name()))
	}
	for _, response := range linesOnlyIn(*i.browser.responses, *i.control.browser.responses) {
		problems = append(problems, fmt.Errorf("only with the recipe: %s", response))
	}
	for _, response := range linesOnlyIn(*i.control.browser.responses, *i.browser.responses) {
		problems = append(problems, fmt.Errorf("only with the file handler: %s", response))
	}
	for _, message := range linesOnlyIn(i.sessionMessages(), i.control.sessionMessages()) {
		problems = append(problems, fmt.Errorf("logged only with the recipe: %s", message))
	}
	return errors.Join(problems...)
}

// sessionMessages returns the lines of the error log that concern sessions, without their times.
func (i *phpInstallation) sessionMessages() (messages []string) {
	subject := regexp.MustCompile(`(?i)session|redis|holdfast[\\:]`)
	for line := range strings.Lines(i.errorLog()) {
		_, message, _ := strings.Cut(line, "] ")
		if subject.MatchString(message) {
			messages = append(messages, message)
		}
	}
	return messages
}

func (i *phpInstallation) errorLog() string {
	log, _ := os.ReadFile(filepath.Join(i.dir, "php.log")) // PHP creates it for the first message.
	return string(log)
}

// linesOnlyIn returns the distinct lines that are not among the others.
func linesOnlyIn(lines, others []string) (only []string) {
	for _, line := range lines {
		if !slices.Contains(others, line) && !slices.Contains(only, line) {
			only = append(only, line)
		}
	}
	return only
}
