package certs

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The value follows its files: overwritten, renamed over, or behind a symbolic link. If the new
// files cannot be used, the old value stays, and one line of the log says why.
func TestReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := func(name string) string { return filepath.Join(dir, name) }
		write := func(name, text string) {
			t.Helper()
			if err := os.WriteFile(path(name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		loads := 0
		load := func() (string, error) { // a pair belongs together if both files have the same text
			loads++
			a, errA := os.ReadFile(path("a"))
			b, errB := os.ReadFile(path("b"))
			if err := errors.Join(errA, errB); err != nil {
				return "", err
			}
			if string(a) != string(b) {
				return "", errors.New("a and b do not fit")
			}
			return string(a), nil
		}
		var log bytes.Buffer
		files, logger := []string{path("a"), path("b")}, slog.New(slog.NewTextHandler(&log, nil))
		if _, _, err := reloaded(logger, files, load); err == nil {
			t.Fatal("no error without files")
		}
		write("a", "one")
		write("b", "one")
		value, _, err := reloaded(logger, files, load)
		if err != nil {
			t.Fatal(err)
		}
		want := func(text string, lines int) {
			t.Helper()
			if got := value(); got != text {
				t.Errorf("got %q, want %q", got, text)
			}
			if got := strings.Count(log.String(), "\n"); got != lines {
				t.Errorf("%d lines in the log, want %d:\n%s", got, lines, &log)
			}
		}
		want("one", 0)

		write("a", "second")
		write("b", "second")
		want("one", 0) // a second has not passed
		time.Sleep(time.Second)
		want("second", 1)

		write("a", "3rd")
		for range 3 {
			time.Sleep(time.Second)
			want("second", 2)
		}
		os.Remove(path("b"))
		time.Sleep(time.Second)
		want("second", 3)
		write("new", "3rd")
		if err := os.Rename(path("new"), path("b")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		want("3rd", 4)

		for i, version := range []string{"v1", "v2"} { // as Kubernetes replaces secrets
			write(version, version)
			for _, name := range []string{"a", "b"} {
				if err := errors.Join(os.Symlink(version, path("link")), os.Rename(path("link"), path(name))); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			want(version, 5+i)
		}
		before := loads
		for range 5 {
			time.Sleep(time.Second)
			want("v2", 6)
		}
		if loads != before {
			t.Errorf("read %d times without a change", loads-before)
		}
	})
}

// A disk that does not answer holds up only the caller that looks.
func TestReloadedHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		stuck := make(chan struct{})
		loads := 0
		value, _, err := reloaded(slog.New(slog.DiscardHandler), []string{file}, func() (int, error) {
			if loads++; loads > 1 {
				<-stuck
			}
			return loads, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		looked := make(chan int)
		go func() { looked <- value() }()
		synctest.Wait()
		if got := value(); got != 1 {
			t.Errorf("got %d while the second load is running", got)
		}
		close(stuck)
		if got := <-looked; got != 2 {
			t.Errorf("got %d after the second load", got)
		}
	})
}
