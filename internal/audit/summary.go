package audit

import (
	"log/slog"
	"net/netip"
	"slices"
	"time"
)

// summary stands for the events of a group that have no line of their own. It says only what is true of them all, and
// lists their details as far as those fit into a line.
type summary struct {
	count        int
	since, until time.Time
	common       Event

	differ bool          // the events' details are not all equal
	each   [][]slog.Attr // the details of the first events
	bytes  int           // the approximate length of each in a line
}

// maxListBytes keeps a line well below the 16 KiB at which container runtimes split it.
const maxListBytes = 8 << 10

// several stands for the addresses of events that come from different hosts.
const several = "(several)"

// add counts n events that are like e. It lists the details only of a single one.
func (s *summary) add(e *Event, n int) {
	s.until = time.Now()
	if s.count == 0 {
		s.since, s.common = s.until, *e
	}
	s.count += n
	s.common.Client = commonAddress(s.common.Client, e.Client)
	s.common.Agent = commonAddress(s.common.Agent, e.Agent)
	if !slices.EqualFunc(s.common.Details, e.Details, slog.Attr.Equal) {
		s.differ = true
		isAbsent := func(a slog.Attr) bool { return !slices.ContainsFunc(e.Details, a.Equal) }
		s.common.Details = slices.DeleteFunc(slices.Clone(s.common.Details), isAbsent)
	}
	if n == 1 && len(e.Details) > 0 && s.hasRoomFor(e) {
		s.each = append(s.each, e.Details)
		s.bytes += listedBytes(e)
	}
}

func (s *summary) hasRoomFor(e *Event) bool {
	return s.bytes == 0 || s.bytes+listedBytes(e) <= maxListBytes
}

func listedBytes(e *Event) int {
	bytes := len(`{},`)
	for _, a := range e.Details {
		bytes += len(a.Key) + len(a.Value.String()) + len(`"":"",`)
	}
	return bytes
}

// write logs the summary unless it is empty, and empties it.
func (s *summary) write(log *slog.Logger, as treatment) {
	if s.count == 0 {
		return
	}
	more := []any{"count", s.count, "since", s.since, "until", s.until}
	if s.differ {
		more = append(more, "each", objectsOf(s.each))
	}
	s.common.write(log, as, more...)
	*s = summary{}
}

func objectsOf(lists [][]slog.Attr) []map[string]any {
	objects := make([]map[string]any, len(lists))
	for i, details := range lists {
		objects[i] = map[string]any{}
		for _, a := range details {
			objects[i][a.Key] = a.Value.Any()
		}
	}
	return objects
}

// commonAddress returns what two addresses share: all, the host, or nothing.
func commonAddress(a, b string) string {
	if a == b {
		return a
	}
	if host := hostOf(a); host == hostOf(b) {
		return host
	}
	return several
}

// hostOf returns an address without its port. An IPv6 host is its /64 network, in which it can choose any address.
func hostOf(address string) string {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return address
	}
	ip := parsed.Addr().Unmap()
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return ip.String()
}
