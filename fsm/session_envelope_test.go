package fsm_test

import (
	"encoding/json"
	"testing"
)

// envelope is a session as aiohttp-session has it, which saves back no other entry at the top level.
type envelope struct {
	Created int            `json:"created"`
	Session map[string]any `json:"session"`
}

func (m *sessionMachine) loadEnvelope() envelope {
	e := envelope{Created: 1, Session: map[string]any{}}
	stored, _ := m.Do([]string{"GET", "s:1"})
	json.Unmarshal([]byte(stored.Text), &e) // a missing key is a new session
	return e
}

func (m *sessionMachine) saveEnvelope(e envelope) {
	value, _ := json.Marshal(e)
	m.want("SET s:1 "+string(value), "+OK")
}

func (m *sessionMachine) setInEnvelope(name string, value any) {
	e := m.loadEnvelope()
	e.Session[name] = value
	m.saveEnvelope(e)
}

// After a logout, a new login on the same id holds, also if a late write was dropped in between.
func TestMarksInEnvelopes(t *testing.T) {
	for _, test := range []struct {
		name, path, marks string
		empties, visit    bool // whether the logout writes {}, and whether a page is saved before the next login
		want              string
	}{
		{"a logout that keeps the envelope", "@json.session.@data.u", "logout", false, false, ":1"},
		{"a logout that keeps the envelope", "@json.session.@data.u", "login", false, false, ":1"},
		{"an empty logout and a visit", "@json.session.@data.u", "logout", true, true, ":1"},
		{"an empty logout and a visit", "@json.session.@data.u", "login", true, true, ":1"},
		{"an empty logout", "@json.session.@data.u", "login", true, false, ":1"},
		{"an empty logout has no place for a mark", "@json.session.@data.u", "logout", true, false, ":0"},
		{"a mark at the top level is lost", "@json.session.u", "logout", false, false, ":0"},
	} {
		t.Run(test.name+", MARK "+test.marks, func(t *testing.T) {
			m := newSessionMachine(t, "POLICY SET s: USER "+test.path+" FENCE 1m MARK "+test.marks)
			m.setInEnvelope("u", 7)
			for _, races := range []bool{false, true} {
				late := m.loadEnvelope()
				if test.empties {
					m.want("SET s:1 {}", "+OK")
				} else {
					m.setInEnvelope("u", nil)
				}
				if races {
					m.saveEnvelope(late)
				}
				m.want("SESSION COUNT 7", ":0")
				if test.visit {
					m.setInEnvelope("csrf", "token")
				}
				m.setInEnvelope("u", 7)
				m.setInEnvelope("cart", 1)
				m.want("SESSION COUNT 7", test.want)
				if test.want == ":0" {
					break
				}
			}
		})
	}
}

func TestEnvelopeWithOnlyMarkIsDeleted(t *testing.T) {
	m := newSessionMachine(t, "POLICY SET s: USER @json.session.@data.u FENCE 1m MARK login")
	m.setInEnvelope("u", 7)
	e := m.loadEnvelope()
	delete(e.Session, "u")
	m.saveEnvelope(e)
	m.want("EXISTS s:1", ":0")
}
