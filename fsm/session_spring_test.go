package fsm_test

import (
	"bytes"
	"testing"
)

// Every ending by the store takes the id out of the index of Spring's indexed repository.
func TestSpringIndex(t *testing.T) {
	const (
		index   = "n:index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME:ann"
		integer = "\xac\xed\x00\x05sr\x00\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x878\x02\x00\x01I\x00\x05valuexp\x00\x00"
	)
	for _, test := range []struct{ ending, ids, timeout string }{
		{"SESSION REVOKE HANDLE", ":1", integer + "\x00\x00"},
		{"SESSION REVOKE USER ann", ":0", integer + "\x00\x00"},
		{"POLICY SET n:sessions: LIFETIME 1m", ":0", ""},
	} {
		m := newSessionMachine(t, "POLICY SET n:sessions: FIELD user ENDED timeout SHAPE [12]{1} FENCE 10m,all")
		for _, id := range []string{"1", "2"} {
			m.Run(0, []string{"HSET", "n:sessions:" + id, "user", "ann", "timeout", integer + "\x07\x08"})
			m.Run(0, []string{"SADD", index, "\xac\xed\x00\x05t\x00\x01" + id})
			m.do("SET n:sessions:expires:" + id + ` ""`)
		}
		if test.ending == "SESSION REVOKE HANDLE" {
			handle, _ := m.Do([]string{"SESSION", "HANDLE", "n:sessions:1"})
			test.ending += " " + handle.Text
		}
		m.do(test.ending)
		m.pass(minute)
		m.want("SCARD "+index, test.ids)
		m.want("SESSION COUNT ann", test.ids)
		m.want("EXISTS n:sessions:expires:1", ":0")
		m.Run(0, []string{"HSET", "n:sessions:1", "user", "ann", "timeout", integer + "\x07\x08"}) // a late write
		if got, _ := m.Do([]string{"HGET", "n:sessions:1", "timeout"}); got.Kind == '$' && got.Text != test.timeout || got.Kind != '$' && test.timeout != "" {
			t.Errorf("%s leaves the timeout %q", test.ending, got.Text)
		}
		restored := newSessionMachine(t)
		if err := restored.Restore(bytes.NewReader(written(t, m.Snapshot()))); err != nil || restored.Memory().Used != m.Memory().Used {
			t.Errorf("%s: the memory is counted as %d, and as %d after a restore: %v", test.ending, m.Memory().Used, restored.Memory().Used, err)
		}
		m.pass(5 * minute)
		m.want("EXISTS n:sessions:1", ":0")
		m.want("SESSION CHECK", test.ids)
	}
}
