package resp

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// SentinelNames is the parameter with the names under which Sentinel clients find the master, separated by commas.
const SentinelNames = "sentinel-names"

// defaultMaster is the master name in Redis Sentinel's sample configuration. Every server lists it, in addition to the
// configured names.
const defaultMaster = "mymaster"

const (
	maxAskedNames = 100
	maxMasterName = 256
)

// ParseSentinelNames checks names that commas or spaces separate, and returns them sorted, as a value of SentinelNames.
func ParseSentinelNames(value string) (string, error) {
	names := splitNames(value)
	for _, name := range names {
		if len(name) > maxMasterName || strings.ContainsFunc(name, isOddInName) {
			return "", fmt.Errorf("a name must have at most %d printable characters, and no quotes", maxMasterName)
		}
	}
	return strings.Join(names, ","), nil
}

func isOddInName(r rune) bool { return !unicode.IsPrint(r) || strings.ContainsRune(`"'`, r) }

// splitNames returns the names in some comma- or space-separated lists, sorted and without duplicates.
func splitNames(lists ...string) []string {
	names := strings.Fields(strings.ReplaceAll(strings.Join(lists, " "), ",", " "))
	slices.Sort(names)
	return slices.Compact(names)
}

// sentinelNames returns the effective value of the parameter sentinel-names. It includes Config.SentinelNames even
// before the cluster has stored those.
func (s *Server) sentinelNames() string {
	names, _ := s.store.Setting(SentinelNames)
	if s.cfg.SentinelNames == "" || s.start.stored.Load() {
		return names
	}
	return strings.Join(splitNames(names, s.cfg.SentinelNames), ",")
}

// masterNames returns the master names that SENTINEL MASTERS lists and that +switch-master is sent for. redis-py finds
// a master only in that list, and some clients ignore messages with another name than theirs.
func (s *Server) masterNames() []string {
	names := []string{defaultMaster}
	for _, name := range slices.Concat(splitNames(s.settings.Load().sentinelNames), s.askedNames.list()) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// askedNames has the master names that Sentinel clients have asked this server for. Remembering them lets most
// libraries work without the parameter sentinel-names.
type askedNames struct {
	mu    sync.Mutex
	names []string
}

func (a *askedNames) remember(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	valid := len(name) <= maxMasterName && !strings.ContainsAny(name, " \r\n")
	if valid && len(a.names) < maxAskedNames && !slices.Contains(a.names, name) {
		a.names = append(a.names, name)
	}
}

func (a *askedNames) list() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.names)
}
