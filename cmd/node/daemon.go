package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/proc"
	"holdfast/cmd/node/internal/systemd"
)

// daemon is what a node and an agent share as processes: the log, and signals.
type daemon struct {
	log      *slog.Logger
	queue    *proc.LogQueue
	started  time.Time
	signals  chan os.Signal  // SIGTERM and SIGINT
	stopped  chan os.Signal  // the same, never received from: not empty once a stop was asked for
	shutdown <-chan struct{} // closed by the command SHUTDOWN
}

const (
	stopTimeout = 10 * time.Second // bounds the drain of clients
	exitWait    = time.Second      // bounds the wait of an exit for the log's reader
)

// ignoreSignals keeps SIGHUP and a closed log pipe from ending the process. Unlike a handler it survives exec, and
// signal.Notify overrides it.
func ignoreSignals() { signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) }

// newDaemon starts logging and catching signals. The caller has to call flush before the process ends.
func newDaemon(format, level string) *daemon {
	d := &daemon{started: time.Now(), signals: make(chan os.Signal, 2), stopped: make(chan os.Signal, 1)}
	d.log, d.queue = newLogger(os.Stderr, format, level)
	signal.Notify(d.signals, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(d.stopped, syscall.SIGTERM, syscall.SIGINT)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups { // each certs.Reloaded gets the signal itself
			d.log.Info("SIGHUP: reloading certificates and secrets; other settings need a restart")
		}
	}()
	return d
}

func (d *daemon) flush() { d.queue.Flush(exitWait) }

// wait reports the process as started, and returns when the process has to stop: at a signal, at SHUTDOWN, with an error from
// failed, or when ended is closed. Another signal after that ends the process at once.
func (d *daemon) wait(shutdown, ended <-chan struct{}, failed <-chan error) (err error) {
	d.shutdown = shutdown
	if err := systemd.Ready(); err != nil {
		d.log.Warn("notify systemd", "error", err)
	}
	select {
	case sig := <-d.signals:
		d.log.Info("stopping", "signal", sig.String())
	case <-shutdown:
		d.log.Info("stopping", "command", "SHUTDOWN")
	case err = <-failed:
	case <-ended:
	}
	go awaitInterrupt(d.signals, func() {
		d.flush()
		fail(errors.New("interrupted while stopping"))
	})
	return err
}

// awaitInterrupt calls end at a second signal. One within a second counts as a copy of the first, because timeout(1) signals
// both the process and its group.
func awaitInterrupt(signals <-chan os.Signal, end func()) {
	begun := time.Now()
	for {
		<-signals
		if time.Since(begun) > time.Second {
			end()
			return
		}
	}
}

// restart replaces the process with a new run of the program, under the same pid and at most once a second. It returns why
// if a stop was asked for. Only the main thread may call it: see proc.SetTimerSlack.
func (d *daemon) restart(why error) error {
	d.log.Warn("restarting", "reason", why)
	d.flush()
	time.Sleep(time.Until(d.started.Add(time.Second)))
	ignoreSignals()
	signal.Stop(d.signals)
	signal.Stop(d.stopped) // from here on a signal ends the process, so none is lost to exec
	select {
	case <-d.stopped:
		return why
	case <-d.shutdown:
		return why
	default:
	}
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return errors.Join(why, fmt.Errorf("restart: %w", err))
}
