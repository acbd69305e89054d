package local

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/internal/atomicfile"
	"holdfast/internal/localusers"
)

const (
	nodeCount   = 3
	defaultBase = 7000
	httpOffset  = 1000
	busOffset   = 10000
	maxBase     = math.MaxUint16 - busOffset - nodeCount
)

// settings holds the configuration of "holdfast local", from the environment variables that Command.Help lists and from
// the directory's saved record.
type settings struct {
	record         // the effective values: the saved record, overridden by the variables
	last    record // the record as saved in the directory; its dir is "" if none is saved
	binary  string
	timeout time.Duration
}

// record holds the settings with which a directory's cluster was started. It is saved in that directory for later
// commands.
type record struct {
	dir      string // absolute path of the cluster's directory
	base     int
	flags    string
	password string
}

const (
	recordFile   = "/local-settings"
	recordFormat = "dir %q\nbase %d\nflags %q\nrequirepass %q\n"
)

func (r record) save(dir string) error {
	return atomicfile.Write(dir+recordFile, fmt.Appendf(nil, recordFormat, r.dir, r.base, r.flags, r.password))
}

var passwordFlag = regexp.MustCompile(`--requirepass(?:=|\s+)(\S+)`)

// loadRecord completes s with the base port, flags and password that the directory has saved, unless environment
// variables override them.
func (s *settings) loadRecord() error {
	s.last.base = defaultBase
	data, err := os.ReadFile(s.dir + recordFile)
	if err == nil {
		_, err = fmt.Sscanf(string(data), recordFormat, &s.last.dir, &s.last.base, &s.last.flags, &s.last.password)
	}
	if err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("read %s: %w; if it is damaged, delete it and set the variables again", s.dir+recordFile, err)
	}
	s.flags = variable("HOLDFAST_FLAGS", s.last.flags)
	s.password = variable("HOLDFAST_REQUIREPASS", s.last.password)
	for _, flag := range passwordFlag.FindAllStringSubmatch(s.flags, -1) {
		// Move a password out of the flags, because every local user can read a command line.
		s.password = flag[1]
	}
	s.flags = passwordFlag.ReplaceAllString(s.flags, "")
	s.base, err = strconv.Atoi(cmp.Or(flagvalue.Clean(os.Getenv("HOLDFAST_BASE")), strconv.Itoa(s.last.base)))
	if err != nil || s.base < 1 || s.base > maxBase {
		return fmt.Errorf("HOLDFAST_BASE: want a port from 1 to %d", maxBase)
	}
	return nil
}

// checkAgainstRunning refuses settings with which a new process would not match the running processes, whose base port
// is base. Different flags only cause a warning.
func (s settings) checkAgainstRunning(base int) error {
	switch {
	case s.base != base && os.Getenv("HOLDFAST_BASE") != "":
		return fmt.Errorf("the cluster runs with HOLDFAST_BASE=%d; to change that, first run %s down", base, invocation())
	case s.password != s.last.password && s.last.dir != "":
		return fmt.Errorf("the cluster runs with another HOLDFAST_REQUIREPASS; to change that, first run %s down", invocation())
	case s.flags != s.last.flags && s.last.dir != "":
		fmt.Fprintln(os.Stderr, "holdfast: the cluster runs with other HOLDFAST_FLAGS; these apply only to nodes that start now")
	}
	return nil
}

func variable(name, remembered string) string {
	if value, isSet := os.LookupEnv(name); isSet {
		return value
	}
	return remembered
}

// readSettings reads the settings that do not come from the saved record: the cluster's directory, the timeout and the
// binary.
func readSettings() (s settings, err error) {
	s.timeout, err = flagvalue.Duration(cmp.Or(os.Getenv("HOLDFAST_PATIENCE"), "60"))
	if err != nil {
		return s, fmt.Errorf("HOLDFAST_PATIENCE: %w", err)
	}
	s.dir = cmp.Or(os.Getenv("HOLDFAST_DIR"), "data")
	if !filepath.IsAbs(s.dir) {
		// unlike os.Getwd, this resolves symbolic links, so that ".." in HOLDFAST_DIR means what it does to the kernel
		here, err := syscall.Getwd()
		if err != nil {
			return s, fmt.Errorf("find the working directory: %w", err)
		}
		s.dir = filepath.Join(here, s.dir)
	}
	s.binary = os.Getenv("HOLDFAST_BIN")
	if s.binary == "" {
		s.binary, err = os.Executable()
	}
	return s, err
}

// These patterns select the environment variables that a local process inherits. It gets only what it needs, because an
// operator's shell may hold the settings and secrets of production.
var (
	harmless = regexp.MustCompile(`^(PATH|HOME|TMPDIR|TZ|SSL_CERT_(FILE|DIR)|GO(GC|MEMLIMIT|MAXPROCS|DEBUG|TRACEBACK|RACE|COVERDIR))=`)
	tuning   = regexp.MustCompile(`^HOLDFAST_((MAX|LOG_|SNAPSHOT_|PUBSUB_|GROUP_)\w+|\w+_(TIMEOUT|BYTES)|CLUSTER_MODE|DATABASES|` +
		// The pattern of inherited tuning variables must match no setting that names a file, an address or a secret.
		`SENTINEL_NAMES|TRAILING_LOGS|DIGEST_INTERVAL|KEEP_ALIVE|NEAREST|PPROF)=`)
	forS3 = regexp.MustCompile(`^(AWS_\w+|(?i:https?|no)_(?i:proxy))=`)
)

// localUsersVariable returns the variable HOLDFAST_LOCAL_USERS for a process. It is always set, so that a refused client
// is told to change the variable, rather than a flag that this command does not take.
func localUsersVariable() string {
	const name = "HOLDFAST_LOCAL_USERS"
	return name + "=" + cmp.Or(os.Getenv(name), localusers.None)
}

func inherited(names *regexp.Regexp) []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool { return !names.MatchString(entry) })
}

func (s settings) address(offset int) string { return fmt.Sprint("127.0.0.1:", s.base+offset) }

// addresses returns the comma-separated addresses of all nodes, as --join and --nodes take them. offset selects the
// kind of port: 0 for clients, or busOffset for the connections between nodes.
func (s settings) addresses(offset int) string {
	var all []string
	for i := 1; i <= nodeCount; i++ {
		all = append(all, s.address(offset+i))
	}
	return strings.Join(all, ",")
}
