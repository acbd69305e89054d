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

// daemon holds the process-level state that a node and an agent have in common: logging and signal handling.
type daemon struct {
	log     *slog.Logger
	queue   *proc.LogQueue
	started time.Time
	signals chan os.Signal // receives SIGTERM and SIGINT
	// stopRequested receives SIGTERM and SIGINT, like the field signals. Only the method restart reads it, so a stop
	// request stays pending here even after wait has consumed its own copy.
	stopRequested chan os.Signal
	shutdown      <-chan struct{} // closed when a client sends SHUTDOWN
}

const (
	stopTimeout      = 10 * time.Second // bounds the draining of clients at a stop
	exitFlushTimeout = time.Second      // bounds the wait, at exit, for queued output to reach stderr
)

// ignoreSignals keeps SIGHUP, and SIGPIPE from a closed log pipe, from terminating the process. An ignored signal stays
// ignored across exec, whereas a handler would be reset. A later signal.Notify overrides this.
func ignoreSignals() { signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) }

// newDaemon sets up logging and starts catching signals. Log lines go to stderr, and to any further handlers. The caller
// must call flush before the process exits.
func newDaemon(format, level string, further ...slog.Handler) *daemon {
	d := &daemon{started: time.Now(), signals: make(chan os.Signal, 2), stopRequested: make(chan os.Signal, 1)}
	d.log, d.queue = newLogger(os.Stderr, format, level)
	d.log = slog.New(slog.NewMultiHandler(append(further, d.log.Handler())...))
	signal.Notify(d.signals, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(d.stopRequested, syscall.SIGTERM, syscall.SIGINT)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups { // only log the SIGHUP: each certs.Reloaded subscribes to the signal itself to reload its certificates
			d.log.Info("SIGHUP: reloading certificates and secrets; other settings need a restart")
		}
	}()
	return d
}

func (d *daemon) flush() { d.queue.Flush(exitFlushTimeout) }

// wait tells systemd that the process has started, and blocks until the process has to stop: on SIGTERM or SIGINT, when
// the channel shutdown or ended is closed, or when the channel failed delivers an error, which wait returns. From one
// second after that, another signal terminates the process at once: see awaitInterrupt.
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

// awaitInterrupt calls end when another signal arrives during a stop. A signal within the first second counts as a
// duplicate of the original one, because timeout(1) signals both the process and its group.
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

// restart re-executes the binary under the same pid, no sooner than a second after the last start. why is the error
// that requires the restart. restart returns only if a stop was requested or the exec fails, and its error then
// includes why. Only the main thread may call it: see proc.SetTimerSlack.
func (d *daemon) restart(why error) error {
	d.log.Warn("restarting", "reason", why)
	d.flush()
	time.Sleep(time.Until(d.started.Add(time.Second)))
	ignoreSignals()
	signal.Stop(d.signals)
	signal.Stop(d.stopRequested) // from here on a signal terminates the process, so exec cannot swallow a stop request
	select {
	case <-d.stopRequested:
		return why
	case <-d.shutdown:
		return why
	default:
	}
	binary, err := os.Executable()
	if err == nil {
		err = syscall.Exec(binary, os.Args, os.Environ())
	}
	return errors.Join(why, fmt.Errorf("restart: %w", err))
}
