package fsm

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
)

// state is what the log replicates. Every field but dbs has an element in the package variable parts, and snapshots,
// restores, repairs and digests see the field only through that element. The element for sessions also covers each
// database's session index. A command that changes a field must record the inverse in the rollback log, as
// replaceable.set does. TestParts checks all of this for every field.
type state struct {
	dbs        []*database // the databases; their number is Machine.wantedDatabases
	version    Version
	index      uint64
	clock      Millis
	setBack    Millis // the total by which the log's clock has been set back: see AppendClockCorrection
	clusterID  string
	settings   settings
	dedup      *dedupTable
	watches    *watches
	waiters    *waiters
	scripts    *scripts
	users      replaceable[Users]
	policyList replaceable[policies]
	functions  replaceable[functions]
	sessions   sessionState
	staged     []stagedPart
	jobs       sessionJobs

	slowScripts uint64 // index of the entry whose slow scripts defer later ones, or 0: see BehindScripts
	scriptTime  uint64 // the Unix microseconds that TIME has last returned to a script in the log: see Tx.scriptMicros

	popped *replyStore // the replies with FatePopped, by the sequence numbers of their requests

	flushes flushLog
}

// replaceable holds an immutable value that commands replace as a whole. Load needs no lock, and returns nil only before the first set.
type replaceable[T any] struct{ p atomic.Pointer[T] }

func (r *replaceable[T]) Load() *T { return r.p.Load() }

// set replaces the value, and records the inverse in rollback, which is nil outside commands.
func (r *replaceable[T]) set(rollback *rollbackLog, v *T) {
	old := r.p.Swap(v)
	rollback.add(func() { r.p.Store(old) })
}

// part describes how to snapshot and restore one part of the state other than the keys. A snapshot holds each part in
// AUX fields of the RDB file.
type part struct {
	// aux is the name of the part's AUX fields. If it ends with a colon, it is the prefix of their names.
	aux string

	// freeze captures the part, and runs under the machine's lock. The result may be called at any later time, without
	// the lock.
	freeze func(s *state) frozenPart

	// decode restores one AUX field into a new machine. If aux is a prefix, suffix is the rest of the field's name.
	decode func(r *restorer, suffix string, data []byte) error

	// adopt moves the part to another machine, and connects it to that machine's rollback log.
	adopt func(to *Machine, from *state)
}

// frozenPart is a captured part of the state. Calling it writes the part as any number of AUX fields. Equal parts write
// equal fields.
type frozenPart func(write func(suffix, value string))

// oneField returns a frozenPart that writes one AUX field with the result of encode, or nothing if wanted is false.
func oneField(wanted bool, encode func() []byte) frozenPart {
	return func(write func(suffix, value string)) {
		if wanted {
			write("", string(encode()))
		}
	}
}

func encoded(value []byte) frozenPart { return oneField(true, func() []byte { return value }) }

// numberPart returns a part of the state that consists of one non-negative number, which is stored in the AUX field
// with the given name. The callback returns a pointer to that number in a state. Snapshots omit the number while it is
// below the given minimum.
func numberPart[T Version | Millis | uint64](aux string, least T, at func(*state) *T) part {
	return part{
		aux: aux,
		freeze: func(s *state) frozenPart {
			n := *at(s)
			return oneField(n >= least, func() []byte { return strconv.AppendUint(nil, uint64(n), 10) })
		},
		decode: func(r *restorer, _ string, data []byte) error {
			n, err := strconv.ParseUint(string(data), 10, 64)
			*at(&r.state) = T(n)
			if T(n) < 0 {
				return fmt.Errorf("%d is out of range", n)
			}
			return err
		},
		adopt: func(to *Machine, from *state) { *at(&to.state) = *at(from) },
	}
}

const (
	auxPrefix  = "holdfast-"
	settingAux = "holdfast-setting:"
)

// parts lists the parts of the state other than keys, in the order of the snapshot file. Nodes of different releases
// compare digests of the file's bytes, so a new part must write nothing before the cluster version that introduces it.
var parts = []part{
	numberPart("holdfast-version", VersionRecorded, func(s *state) *Version { return &s.version }),
	numberPart("holdfast-index", 0, func(s *state) *uint64 { return &s.index }),
	numberPart("holdfast-clock", 0, func(s *state) *Millis { return &s.clock }),
	numberPart("holdfast-clock-set-back", 1, func(s *state) *Millis { return &s.setBack }),
	{
		aux:    "holdfast-cluster",
		freeze: func(s *state) frozenPart { return encoded([]byte(s.clusterID)) },
		decode: func(r *restorer, _ string, data []byte) error { r.clusterID = string(data); return nil },
		adopt:  func(to *Machine, from *state) { to.clusterID = from.clusterID },
	},
	{
		aux: settingAux,
		freeze: func(s *state) frozenPart {
			all := s.settings
			return func(write func(suffix, value string)) {
				for _, one := range all {
					write(one.name, one.value)
				}
			}
		},
		decode: func(r *restorer, name string, data []byte) error { r.settings.set(name, string(data)); return nil },
		adopt:  func(to *Machine, from *state) { to.settings = from.settings },
	},
	{
		aux:    "holdfast-once",
		freeze: func(s *state) frozenPart { return oneField(true, s.dedup.freeze().encode) },
		decode: func(r *restorer, _ string, data []byte) (err error) {
			r.dedup, err = decodeDedupTable(data)
			return err
		},
		adopt: func(to *Machine, from *state) { to.dedup = from.dedup },
	},
	{
		aux:    "holdfast-watches",
		freeze: func(s *state) frozenPart { return encoded(s.watches.encode()) },
		decode: func(r *restorer, _ string, data []byte) (err error) {
			r.watches, err = decodeWatches(data)
			return err
		},
		adopt: func(to *Machine, from *state) {
			to.watches = from.watches
			to.watches.rollback = &to.rollback
		},
	},
	{
		aux: "holdfast-waiters",
		freeze: func(s *state) frozenPart {
			frozen := s.waiters.frozen()
			return func(write func(suffix, value string)) {
				if data := frozen.encode(); len(data) > len(newWaiters(nil).frozen().encode()) {
					write("", string(data))
				}
			}
		},
		decode: func(r *restorer, _ string, data []byte) (err error) {
			r.waiters, err = decodeWaiters(data)
			return err
		},
		adopt: func(to *Machine, from *state) {
			to.waiters = from.waiters
			to.waiters.rollback = &to.rollback
		},
	},
	{
		aux:    "holdfast-scripts",
		freeze: func(s *state) frozenPart { return encoded(s.scripts.encode()) },
		decode: func(r *restorer, _ string, data []byte) (err error) {
			r.scripts, err = decodeScripts(data)
			return err
		},
		adopt: func(to *Machine, from *state) {
			to.scripts = from.scripts
			to.scripts.rollback = &to.rollback
		},
	},
	{
		aux: "holdfast-user", // one field for each user, with the user's line in ACL LIST
		freeze: func(s *state) frozenPart {
			users := s.users.Load()
			return func(write func(suffix, value string)) {
				for _, user := range users.All() {
					write("", user.String())
				}
			}
		},
		decode: func(r *restorer, _ string, data []byte) error {
			user, err := ParseUser(string(data))
			if err == nil {
				r.users.set(nil, r.users.Load().with(user))
			}
			return err
		},
		adopt: func(to *Machine, from *state) { to.users.set(nil, from.users.Load()) },
	},
	{
		aux: "holdfast-policies",
		freeze: func(s *state) frozenPart {
			all := *s.policyList.Load()
			return oneField(len(all) > 0, all.encode)
		},
		decode: func(r *restorer, _ string, data []byte) error {
			all, err := decodePolicies(data)
			r.policyList.set(nil, &all)
			return err
		},
		adopt: func(to *Machine, from *state) { to.policyList.set(nil, from.policyList.Load()) },
	},
	{
		aux: "holdfast-functions", // the functions that the libraries have registered; sources are stored as in Redis
		freeze: func(s *state) frozenPart {
			all := s.functions.Load()
			return oneField(len(all.libraries) > 0, all.encode)
		},
		decode: func(r *restorer, _ string, data []byte) (err error) {
			r.reader.registered, err = decodeFunctions(data)
			return err
		},
		adopt: func(to *Machine, from *state) { to.functions.set(nil, from.functions.Load()) },
	},
	sessionsPart,
	stagingPart,
	jobsPart,
	numberPart("holdfast-slow-scripts", 1, func(s *state) *uint64 { return &s.slowScripts }),
	numberPart("holdfast-script-time", 1, func(s *state) *uint64 { return &s.scriptTime }),
	poppedPart,
	flushesPart,
}

// partOf returns the part that an AUX field belongs to, or nil, and the rest of the field's name after part.aux.
func partOf(name string) (p *part, suffix string) {
	for i := range parts {
		p := &parts[i]
		if suffix, ok := strings.CutPrefix(name, p.aux); ok && (suffix == "" || strings.HasSuffix(p.aux, ":")) {
			return p, suffix
		}
	}
	return nil, ""
}

// Adopt takes over the state of another machine, which must not be used again.
func (m *Machine) Adopt(other *Machine) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epoch = max(m.epoch, other.epoch) + 1
	m.dbs, m.keysDropped = other.dbs, false
	for _, d := range m.dbs {
		d.rollback = &m.rollback
	}
	for _, p := range parts {
		p.adopt(m, &other.state)
	}
	m.countQuotas()
	m.applySettings()
	m.publishProgress()
}
