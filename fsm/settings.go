package fsm

import (
	"slices"
	"strconv"
	"strings"
)

// settings holds the replicated values of CONFIG SET, sorted by name. A change builds a new slice, because a snapshot
// may hold the old one.
type settings []setting

type setting struct{ name, value string }

func (s settings) find(name string) (int, bool) {
	return slices.BinarySearchFunc(s, name, func(s setting, name string) int { return strings.Compare(s.name, name) })
}

// get returns a setting's value, or false if it is not set. The name is case-insensitive.
func (s settings) get(name string) (string, bool) {
	if i, found := s.find(strings.ToLower(name)); found {
		return s[i].value, true
	}
	return "", false
}

// number returns a setting as a non-negative integer. If the setting is missing or is no such number, it returns the
// default given in otherwise.
func (s settings) number(name string, otherwise int) int {
	if i, found := s.find(name); found {
		if n, err := strconv.Atoi(s[i].value); err == nil && n >= 0 {
			return n
		}
	}
	return otherwise
}

// wantedEvents returns the classes of events that notify-keyspace-events selects.
func (s settings) wantedEvents() EventClass {
	if i, found := s.find(NotifySetting); found {
		classes, _ := ParseEventClasses(s[i].value)
		return classes
	}
	return 0
}

func (s *settings) set(name, value string) {
	i, found := s.find(name)
	changed := slices.Clone(*s)
	if found {
		changed[i].value = value
	} else {
		changed = slices.Insert(changed, i, setting{name, value})
	}
	*s = changed
}

// set stores a setting, records the inverse in the rollback log, and applies the new value.
func (tx *Tx) set(name, value string) {
	m, old := tx.m, tx.m.settings
	m.rollback.add(func() { m.settings = old })
	name = strings.ToLower(name)
	if name == MaxMemoryPolicySetting && parseEvictionPolicy(value) != m.memory.eviction {
		m.settings.set(usedSinceSetting, strconv.Itoa(int(tx.useTime())))
	}
	m.settings.set(name, value)
	m.applySettings()
}

// applySettings recomputes the Machine fields that are derived from the settings. It must be called after every change
// of the settings.
func (m *Machine) applySettings() {
	m.wantedEvents = m.settings.wantedEvents()
	m.memory = m.settings.memoryRules()
	m.historyLimits = m.settings.historyLimits(m.memory.limit)
	m.limits = m.settings.encodingLimits()
	m.requestLimits = m.settings.requestLimits()
	m.migration = m.settings.migrationRules()
	m.evictable = m.memory.eviction.first != noKeys && m.memory.limit > 0 && m.usedMemory() > m.memory.limit
}
