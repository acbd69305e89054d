package local

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/node/internal/typed"
)

const (
	nodeCount  = 3
	httpOffset = 1000
	busOffset  = 10000
	maxBase    = math.MaxUint16 - busOffset - nodeCount
)

// settings are the variables of Command.Help.
type settings struct {
	base     int
	dir      string // absolute
	flags    []string
	program  string
	patience time.Duration
	password string
}

func readSettings() (s settings, err error) {
	s.flags = strings.Fields(os.Getenv("HOLDFAST_FLAGS"))
	s.password = os.Getenv("HOLDFAST_REQUIREPASS")
	s.base, err = strconv.Atoi(cmp.Or(typed.Clean(os.Getenv("HOLDFAST_BASE")), "7000"))
	if err != nil || s.base < 1 || s.base > maxBase {
		return s, fmt.Errorf("HOLDFAST_BASE: want a port from 1 to %d", maxBase)
	}
	s.patience, err = typed.Duration(cmp.Or(os.Getenv("HOLDFAST_PATIENCE"), "60"))
	if err != nil {
		return s, fmt.Errorf("HOLDFAST_PATIENCE: %w", err)
	}
	s.dir = cmp.Or(os.Getenv("HOLDFAST_DIR"), "data")
	if !filepath.IsAbs(s.dir) {
		here, err := syscall.Getwd() // without symbolic links, so that ".." means what it does to the kernel
		if err != nil {
			return s, fmt.Errorf("find the working directory: %w", err)
		}
		s.dir = filepath.Join(here, s.dir)
	}
	s.program = os.Getenv("HOLDFAST_BIN")
	if s.program == "" {
		s.program, err = os.Executable()
	}
	return s, err
}

func (s settings) address(offset int) string { return fmt.Sprint("127.0.0.1:", s.base+offset) }

// addresses lists one port of each node, as --join and --nodes take them.
func (s settings) addresses(offset int) string {
	var all []string
	for i := 1; i <= nodeCount; i++ {
		all = append(all, s.address(offset+i))
	}
	return strings.Join(all, ",")
}
