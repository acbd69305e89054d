package resp

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// UserLoad is the load that one ACL user has put on a Server since its start. At a node it includes the commands that
// agents forward for their clients, and the bytes of the agents' own protocol. CONFIG RESETSTAT does not reset it.
type UserLoad struct {
	User                    string
	Commands                int64 // commands answered; neither an agent's own messages nor the commands inside a script count
	InputBytes, OutputBytes int64
	// Work estimates how long the user's expensive commands and scripts have occupied the keyspace. It is 0 at an
	// agent.
	Work time.Duration
}

// The approximate processor time that a node needs for an ordinary command, and for each byte that it receives or sends.
const (
	commandTime = 4 * time.Microsecond
	inputTime   = 10 * time.Nanosecond // more than outputTime, because most input is replicated and stored
	outputTime  = time.Nanosecond
)

// Cost combines the counters into a rough processor time, by which users with different kinds of load can be compared.
func (l UserLoad) Cost() time.Duration {
	return time.Duration(l.Commands)*commandTime + time.Duration(l.InputBytes)*inputTime + time.Duration(l.OutputBytes)*outputTime + l.Work
}

// Since returns the load that was added after an earlier reading for the same user. If the counters have restarted
// meanwhile, because the user was deleted and created again, it returns l.
func (l UserLoad) Since(earlier UserLoad) UserLoad {
	added := UserLoad{l.User, l.Commands - earlier.Commands, l.InputBytes - earlier.InputBytes, l.OutputBytes - earlier.OutputBytes, l.Work - earlier.Work}
	if min(added.Commands, added.InputBytes, added.OutputBytes, int64(added.Work)) < 0 {
		return l
	}
	return added
}

// LoadByUser returns the load of each existing ACL user that has been logged in at this server, the highest Cost first.
func (s *Server) LoadByUser() []UserLoad {
	loads, _ := s.stats.users.read(&s.accounts, (*userCounters).total)
	return loads
}

// RecentLoadByUser is like LoadByUser, but covers only the given period, the last 5 to 10 seconds.
func (s *Server) RecentLoadByUser() (_ []UserLoad, period time.Duration) {
	loads, since := s.stats.users.read(&s.accounts, func(c *userCounters) UserLoad { return c.total().Since(c.marks[0]) })
	return loads, time.Since(cmp.Or(since, s.started))
}

// userCounters has the counters behind a UserLoad. A connection adds to them once per batch or socket write, through
// socket.load, so that it needs no lookup.
type userCounters struct {
	commands, input, output, work atomic.Int64

	name  string
	marks [2]UserLoad // the totals at the times of userStats.marked; guarded by userStats.mu
}

func (u *userCounters) total() UserLoad {
	return UserLoad{u.name, u.commands.Load(), u.input.Load(), u.output.Load(), time.Duration(u.work.Load())}
}

// countCommands counts the commands of rows, except those that only carry an agent's protocol.
func (u *userCounters) countCommands(t *table, rows []*row) {
	count := int64(0)
	for _, r := range rows {
		if r != t.grant && !strings.HasPrefix(r.full, "agent|") {
			count++
		}
	}
	if count > 0 {
		u.commands.Add(count)
	}
}

// Charge implements workload.Account, for the connection's user.
func (s *socket) Charge(work time.Duration) { s.load.Load().work.Add(int64(work)) }

// userStats has the counters of the ACL users. It forgets deleted users, so its size is bounded by the number of users.
// The zero value is ready, and safe for concurrent use.
type userStats struct {
	strangers userCounters // takes the load of connections that have not authenticated, and is never shown

	mu     sync.Mutex
	byName map[string]*userCounters
	kept   int          // size of byName after the last sweep
	marked [2]time.Time // when the method mark last remembered the totals, the older time first
}

// of returns the counters of a user, and creates them if necessary.
func (s *userStats) of(name string, a *accounts) *userCounters {
	s.mu.Lock()
	defer s.mu.Unlock()
	if counters := s.byName[name]; counters != nil {
		return counters
	}
	if s.byName == nil {
		s.byName = map[string]*userCounters{}
	}
	if len(s.byName) > 2*s.kept {
		s.sweep(a)
	}
	s.byName[name] = &userCounters{name: name}
	return s.byName[name]
}

// sweep forgets the users that were deleted. The caller holds mu.
func (s *userStats) sweep(a *accounts) {
	for name := range s.byName {
		if a.user(name) == nil {
			delete(s.byName, name)
		}
	}
	s.kept = len(s.byName)
}

// read returns what figure makes of each user's counters, the highest Cost first, and the time of their older mark.
func (s *userStats) read(a *accounts, figure func(*userCounters) UserLoad) ([]UserLoad, time.Time) {
	s.mu.Lock()
	s.sweep(a)
	loads, marked := make([]UserLoad, 0, len(s.byName)), s.marked[0]
	for _, c := range s.byName {
		loads = append(loads, figure(c))
	}
	s.mu.Unlock()
	slices.SortFunc(loads, func(a, b UserLoad) int { return cmp.Or(cmp.Compare(b.Cost(), a.Cost()), cmp.Compare(a.User, b.User)) })
	return loads, marked
}

const markInterval = 5 * time.Second

// mark remembers the users' totals for Server.RecentLoadByUser, if that was last done at least markInterval ago.
func (s *userStats) mark(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.marked[1]) < markInterval {
		return
	}
	s.marked = [2]time.Time{s.marked[1], now}
	for _, c := range s.byName {
		c.marks = [2]UserLoad{c.marks[1], c.total()}
	}
}
