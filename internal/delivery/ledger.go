// Package delivery accounts for pub/sub messages and for the jobs of a queue, in the drill and in tests.
package delivery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Message identifies a message by its publisher, and by a number that rises by one with each message of that publisher.
type Message struct {
	Publisher string
	Number    int64
}

// String returns the message as a word without spaces, if the publisher's name is one.
func (m Message) String() string { return fmt.Sprint(m.Publisher, "#", m.Number) }

func compare(a, b Message) int {
	return cmp.Or(cmp.Compare(a.Publisher, b.Publisher), cmp.Compare(a.Number, b.Number))
}

// Parse is the inverse of Message.String.
func Parse(text string) (m Message, err error) {
	publisher, number, _ := strings.Cut(text, "#")
	m.Publisher = publisher
	m.Number, err = strconv.ParseInt(number, 10, 64)
	return m, err
}

// Ledger accounts for the messages of one channel: a subscriber gets every acknowledged message once and in its publisher's
// order, or loses its connection. A Ledger's size depends on the failures, and not on the number of messages. The zero
// value is ready for use, and it is safe for concurrent use.
type Ledger struct {
	mu            sync.Mutex
	sent          map[string]int64 // the number of each publisher's last message
	open          map[Message]bool // the messages that have not been acknowledged, and so may arrive late or never
	subscriptions []*Subscription
}

// Next returns the message that a publisher is about to send.
func (l *Ledger) Next(publisher string) Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sent == nil {
		l.sent, l.open = map[string]int64{}, map[Message]bool{}
	}
	l.sent[publisher]++
	m := Message{publisher, l.sent[publisher]}
	l.open[m] = true
	return m
}

// Acknowledge records that a message's publisher has got a reply that is no error.
func (l *Ledger) Acknowledge(m Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, m)
}

// Subscription is what one connection has received.
type Subscription struct {
	ledger *Ledger
	name   string

	// The fields below are guarded by ledger.mu.
	before   map[string]int64 // each publisher's last message when the subscription was confirmed; only later ones are due
	last     map[string]int64 // each publisher's highest message that has arrived, at least before
	early    map[Message]bool // the messages that have arrived although they were not due
	skipped  map[Message]bool // the due messages that have not arrived, although a later one has
	late     []Message        // the skipped messages that have arrived after all
	repeated []Message
	received int
	ended    bool
}

// Subscribe records that the subscriber with a name has just got its confirmation.
func (l *Ledger) Subscribe(name string) *Subscription {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &Subscription{ledger: l, name: name, before: maps.Clone(l.sent), last: map[string]int64{},
		early: map[Message]bool{}, skipped: map[Message]bool{}}
	maps.Copy(s.last, l.sent)
	l.subscriptions = append(l.subscriptions, s)
	return s
}

// Receive records that a message has arrived. It ignores one that no publisher has sent.
func (s *Subscription) Receive(m Message) {
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	s.received++
	switch last := s.last[m.Publisher]; {
	case m.Number > s.ledger.sent[m.Publisher]:
	case m.Number > last:
		for n := last + 1; n < m.Number; n++ {
			s.skipped[Message{m.Publisher, n}] = true
		}
		s.last[m.Publisher] = m.Number
	case s.skipped[m]:
		delete(s.skipped, m)
		s.late = append(s.late, m)
	case m.Number <= s.before[m.Publisher] && !s.early[m]:
		s.early[m] = true
	default:
		s.repeated = append(s.repeated, m)
	}
}

// End records that the subscriber has learned that it may miss messages, because its connection has broken.
func (s *Subscription) End() {
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	s.ended = true
}

// outstanding returns the acknowledged messages behind the last ones that have arrived, unless the subscription has ended.
func (s *Subscription) outstanding() (all []Message) {
	if s.ended {
		return nil
	}
	for publisher, sent := range s.ledger.sent {
		for n := s.last[publisher] + 1; n <= sent; n++ {
			all = append(all, Message{publisher, n})
		}
	}
	return s.ledger.acknowledged(all)
}

// acknowledged returns those of the messages that have been acknowledged, in order.
func (l *Ledger) acknowledged(messages []Message) []Message {
	messages = slices.DeleteFunc(slices.Clone(messages), func(m Message) bool { return l.open[m] })
	slices.SortFunc(messages, compare)
	return messages
}

// IsSettled reports whether every subscriber that is connected has got the last acknowledged message of each publisher.
func (l *Ledger) IsSettled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(l.subscriptions, func(s *Subscription) bool { return len(s.outstanding()) > 0 })
}

// Received returns how many messages have arrived at all subscribers together.
func (l *Ledger) Received() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.subscriptions {
		count += s.received
	}
	return count
}

// Kind is a way in which the guarantee can be broken.
type Kind string

// These are the kinds of a Violation.
const (
	Lost       Kind = "lost"
	Duplicated Kind = "duplicated"
	Reordered  Kind = "out of order"
)

// Violation lists the messages with which one kind of thing has gone wrong at one subscriber or queue.
type Violation struct {
	Kind     Kind
	Where    string
	Messages []Message
}

func (v Violation) String() string {
	return fmt.Sprintf("%s: %d %s, first %v", v.Where, len(v.Messages), v.Kind, v.Messages[0])
}

// Violations returns what has gone wrong. Messages that are in flight count as lost, so stop the publishers first, and give
// IsSettled time to become true.
func (l *Ledger) Violations() (all []Violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.subscriptions {
		lost := append(l.acknowledged(slices.Collect(maps.Keys(s.skipped))), s.outstanding()...)
		all = append(all, Violation{Lost, s.name, lost}, Violation{Duplicated, s.name, slices.Clone(s.repeated)},
			Violation{Reordered, s.name, l.acknowledged(s.late)})
	}
	return slices.DeleteFunc(all, func(v Violation) bool { return len(v.Messages) == 0 })
}
