package fsm

import "strings"

// EventClass is a bit set of classes of keyspace events, and of the channels that they are sent to. Each bit is a
// letter of notify-keyspace-events (Redis, "Keyspace notifications").
type EventClass uint16

const (
	KeyspaceEvents EventClass = 1 << iota // K: publish on the key's channel, __keyspace@DB__:KEY
	KeyeventEvents                        // E: publish on the event's channel, __keyevent@DB__:EVENT
	genericEvent                          // g: commands for any type, such as DEL and EXPIRE
	stringEvent                           // $: string commands
	listEvent                             // l: list commands
	setEvent                              // s: set commands
	hashEvent                             // h: hash commands
	zsetEvent                             // z: sorted set commands
	expiredEvent                          // x: expiry of a key
	evictedEvent                          // e: eviction of a key
	streamEvent                           // t: stream commands
	missEvent                             // m: key misses
	moduleEvent                           // d: module events
	newEvent                              // n: creation of a key
)

// allEvents is the set of classes that the letter A of notify-keyspace-events stands for.
const allEvents = genericEvent | stringEvent | listEvent | setEvent | hashEvent | zsetEvent |
	expiredEvent | evictedEvent | streamEvent | moduleEvent

// eventLetters maps the letters of notify-keyspace-events to classes, in the order in which Redis writes them.
var eventLetters = []struct {
	letter byte
	class  EventClass
}{
	{'g', genericEvent}, {'$', stringEvent}, {'l', listEvent}, {'s', setEvent}, {'h', hashEvent},
	{'z', zsetEvent}, {'x', expiredEvent}, {'e', evictedEvent}, {'t', streamEvent}, {'d', moduleEvent},
	{'n', newEvent}, {'K', KeyspaceEvents}, {'E', KeyeventEvents}, {'m', missEvent},
}

// ParseEventClasses reads a value of notify-keyspace-events. It returns false for an unknown
// letter.
func ParseEventClasses(letters string) (classes EventClass, ok bool) {
next:
	for _, letter := range []byte(letters) {
		if letter == 'A' {
			classes |= allEvents
			continue
		}
		for _, l := range eventLetters {
			if l.letter == letter {
				classes |= l.class
				continue next
			}
		}
		return 0, false
	}
	return classes, true
}

// String returns the classes as CONFIG GET shows them. Like Redis, it omits n after A.
func (c EventClass) String() string {
	var b strings.Builder
	all := c&allEvents == allEvents
	if all {
		b.WriteByte('A')
	}
	for _, l := range eventLetters {
		if c&l.class != 0 && !(all && (allEvents|newEvent)&l.class != 0) {
			b.WriteByte(l.letter)
		}
	}
	return b.String()
}

// NotifySetting is the name of the setting that selects events. It is replicated, so every
// node has the same events.
const NotifySetting = "notify-keyspace-events"

// Event is a keyspace event, or a pub/sub message that a script has published.
type Event struct {
	DB    int
	Name  string // the event's name: "set", "expired", ...
	Key   string
	Where EventClass // the channels to notify: KeyspaceEvents, KeyeventEvents or both

	Message bool // the event is a published message, and only Channel, Payload and Shard are used
	Channel string
	Payload []byte
	Shard   bool // Channel is a shard channel, as for SSUBSCRIBE
}

// Events returns the events of the last entry applied, in order. They are valid until the next
// Apply.
func (m *Machine) Events() []Event { return m.events }

// emit records a keyspace event if notify-keyspace-events selects its class.
func (m *Machine) emit(db int, class EventClass, name, key string) {
	if m.wantedEvents&class != 0 && m.wantedEvents&(KeyspaceEvents|KeyeventEvents) != 0 {
		m.events = append(m.events, Event{DB: db, Name: name, Key: key, Where: m.wantedEvents & (KeyspaceEvents | KeyeventEvents)})
	}
}

// changed must be called by every handler that has changed a key of its database, with the event that Redis sends. It
// calls signalModified and records the event.
func (tx *Tx) changed(class EventClass, event string, key []byte) {
	tx.changedIn(tx.db, class, event, key)
}

// signalModified announces the change of a key to the clients that watch it, are blocked on it or cache it, and to
// OnChange.
func (m *Machine) signalModified(db int, key []byte) {
	m.watches.keyModified(db, key)
	m.waiters.signalReady(db, key)
	m.callOnChange(db, key)
	m.noteChange(key)
}

// noteChange adds a key to Changes, from which client-side caches are invalidated. Unlike signalModified, it does not
// affect the replicated state.
func (m *Machine) noteChange(key []byte) {
	if m.tracksChanges.Load() {
		m.changes = append(m.changes, string(key))
		m.authors = append(m.authors, m.author)
	}
}

func (m *Machine) callOnChange(db int, key []byte) {
	if m.OnChange != nil {
		m.OnChange(db, key)
	}
}

// changedIn is like changed, for a key of another database.
func (tx *Tx) changedIn(db int, class EventClass, event string, key []byte) {
	if t := &tx.m.sessions; t.holds {
		t.held = append(t.held, notification{db, class, event, string(key), true})
		return
	}
	tx.m.signalModified(db, key)
	if tx.m.wantedEvents&class != 0 {
		tx.m.emit(db, class, event, string(key))
	}
}
