package resp

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"holdfast/fsm"
)

// aclLog holds this server's denials for ACL LOG: failed logins, and commands, keys and channels that users were not
// allowed. Entries are ordered newest first, and equal denials within a minute share one entry.
type aclLog struct {
	mu      sync.Mutex
	max     func() int
	entries []aclEntry
	lastID  int64
	denied  map[string]int64 // number of denials by reason, including those whose entries were dropped
	refused []refusedLine    // denials by user and command, for Server.Refusals; newest first
}

type aclEntry struct {
	count                             int
	reason, context, object, username string
	client                            string
	at                                time.Time
	id                                int64
	created                           time.Time
}

const aclLogMerge = time.Minute

// aclLogBytes is how many bytes of a key, channel or user name an entry of the ACL log keeps.
const aclLogBytes = 1024

func (l *aclLog) add(reason, context, object, username, client string) {
	object, username = truncated(object, aclLogBytes), truncated(username, aclLogBytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.denied == nil {
		l.denied = map[string]int64{}
	}
	l.denied[reason]++
	now := time.Now()
	e := aclEntry{1, reason, context, object, username, client, now, l.lastID, now}
	l.lastID++
	for i, old := range l.entries {
		if old.reason == reason && old.context == context && old.object == object && old.username == username && e.at.Sub(old.at) < aclLogMerge {
			e.count, e.id, e.created = e.count+old.count, old.id, old.created
			l.entries = append(l.entries[:i], l.entries[i+1:]...)
			break
		}
	}
	l.entries = append([]aclEntry{e}, l.entries...)
	if n := l.max(); len(l.entries) > n {
		l.entries = l.entries[:n]
	}
}

func (l *aclLog) reset() {
	l.mu.Lock()
	l.entries, l.refused = nil, nil
	l.mu.Unlock()
}

// counts returns the number of denials by reason.
func (l *aclLog) counts() map[string]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.denied)
}

func (l *aclLog) resetCounts() {
	l.mu.Lock()
	l.denied = nil
	l.mu.Unlock()
}

func (l *aclLog) describe(count int, now time.Time) fsm.Reply {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := l.entries[:min(count, len(l.entries))]
	var b fsm.Builder
	b.Array(len(entries))
	for _, e := range entries {
		var m mapBuilder
		m.key("count").Int(int64(e.count))
		m.key("reason").BulkString(e.reason)
		m.key("context").BulkString(e.context)
		m.key("object").BulkString(e.object)
		m.key("username").BulkString(e.username)
		m.key("age-seconds").BulkString(fmt.Sprintf("%.3f", now.Sub(e.at).Seconds()))
		m.key("client-info").BulkString(e.client)
		m.key("entry-id").Int(e.id)
		m.key("timestamp-created").Int(e.created.UnixMilli())
		m.key("timestamp-last-updated").Int(e.at.UnixMilli())
		b.Append(m.reply())
	}
	return b.Reply()
}
