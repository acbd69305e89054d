package bugreport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"holdfast/internal/audit"
)

// These lists decide which texts of a log line are kept. Holdfast's own messages need no list, because
// TestLogMessagesAreConstant in test/lint keeps data out of them.
var (
	// safeAttributes name nodes, hosts, addresses and parts of the program, whichever package logs them.
	safeAttributes = allow(`action address agent bus change client clients cluster command first hosts leader member node outcome peer preset
		previous replacement resource signal version`)

	// clusterPackages deal with nodes, connections and files, and never with a client's commands. Their clusterAttributes are
	// kept too.
	clusterPackages = allow(`holdfast/cluster/internal/bootstrap holdfast/cluster/internal/bus holdfast/cluster/internal/clock
		holdfast/cluster/internal/consensus holdfast/cluster/internal/datadir holdfast/cluster/internal/forkguard
		holdfast/cluster/internal/leadership holdfast/cluster/internal/membership holdfast/cluster/internal/peerfilter
		holdfast/cluster/internal/peerstatus holdfast/cluster/internal/propose holdfast/cluster/internal/repair
		holdfast/cluster/internal/snapshot holdfast/cluster/internal/transport holdfast/cluster/peertls holdfast/cluster/storage`)
	clusterAttributes = allow(`cause dir error file from name of reason repair server-id to type with`)
)

// changeAttributes are the details of an audit line that are kept. Only changes of the cluster have them.
var changeAttributes = allow(`address cause cluster entry member previous version`)

const maxTextBytes = 8 << 10 // of one attribute

// Handler returns the handler that adds lines to l.
func (l *Log) Handler() slog.Handler { return logHandler{log: l} }

type logHandler struct {
	log     *Log
	attrs   []slog.Attr
	grouped bool // further attributes belong to a group, and are left out, because no list names a group
}

func (logHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	if !h.grouped {
		h.attrs = slices.Concat(h.attrs, attrs)
	}
	return h
}

func (h logHandler) WithGroup(string) slog.Handler {
	h.grouped = true
	return h
}

func (h logHandler) Handle(ctx context.Context, r slog.Record) error {
	origin := packageOf(r.PC)
	message := withheld // a library's message can be anything
	if origin == "main" || strings.HasPrefix(origin, "holdfast/") {
		message = cleanText(r.Message)
	}
	attrs := slices.Clone(h.attrs)
	if !h.grouped {
		attrs = slices.AppendSeq(attrs, r.Attrs)
	}
	safe := slog.NewRecord(r.Time, r.Level, message, 0)
	kind, isAudit := audit.KindOf(ctx)
	for _, a := range attrs {
		switch value := a.Value.Resolve(); {
		case value.Any() == nil:
		case isAudit && value.Kind() == slog.KindGroup:
			safe.Add(a.Key, redactDetails(value.Group()))
		default:
			safe.Add(a.Key, redactAttribute(origin, a.Key, value))
		}
	}
	var line bytes.Buffer
	err := slog.NewJSONHandler(&line, nil).Handle(ctx, safe)
	h.log.add(lineKind{r.PC, kind}, line.Bytes())
	return err
}

// packageOf returns the import path of the package that has logged a record, or "" if it is unknown.
func packageOf(pc uintptr) string {
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	name := frame.Function // such as "holdfast/resp.(*conn).serve"
	last := strings.LastIndexByte(name, '/') + 1
	base, _, _ := strings.Cut(name[last:], ".")
	return name[:last] + base
}

// stackArguments matches the arguments of a call in a stack trace, which are raw words of memory.
var stackArguments = regexp.MustCompile(`(?m)\([^()\n]*\)$`)

// redactAttribute returns what a bug report may show of an attribute that the package origin has logged.
func redactAttribute(origin, key string, value slog.Value) any {
	switch value.Kind() {
	case slog.KindBool, slog.KindInt64, slog.KindUint64, slog.KindFloat64, slog.KindTime:
		return value
	case slog.KindDuration:
		return value.String()
	case slog.KindGroup:
		return withheld
	}
	switch err, isError := value.Any().(error); {
	case safeAttributes[key], clusterPackages[origin] && clusterAttributes[key]:
		return cleanText(fmt.Sprint(value.Any()))
	case key == "stack":
		return cleanText(stackArguments.ReplaceAllLiteralString(value.String(), "(...)"))
	case isError:
		return systemCause(err)
	}
	return withheld
}

// redactDetails returns what a bug report may show of the details of an audit line.
func redactDetails(details []slog.Attr) any {
	var kept []slog.Attr
	for _, a := range details {
		switch {
		case !changeAttributes[a.Key]:
		case a.Value.Kind() == slog.KindString:
			kept = append(kept, slog.String(a.Key, cleanText(a.Value.String())))
		default:
			kept = append(kept, a)
		}
	}
	if len(kept) == 0 {
		return withheld
	}
	return slog.GroupValue(kept...)
}

// systemCause withholds an error, except for an underlying cause whose text is fixed.
func systemCause(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return withheld + ": " + errno.Error()
	}
	for _, cause := range []error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, cause) {
			return withheld + ": " + cause.Error()
		}
	}
	return withheld
}

func cleanText(text string) string { return withoutQuotations(text[:min(len(text), maxTextBytes)]) }
