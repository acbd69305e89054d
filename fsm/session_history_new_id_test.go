package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/fsm/internal/endings"
	"holdfast/test/kit/need"
)

func withMarks() *versioned {
	return withHistory("POLICY|SET|j:|USER|@json.u|FENCE|10m|MARK|login")
}

func (m *versioned) valueOf(key string) string {
	_, value, _ := strings.Cut(m.do("GET|"+key), " ")
	return value
}

// A mark makes a change of id a fact, in whichever order and however slowly the framework takes its steps. Without one, the
// deletion is a logout, and at most a guess says otherwise.
func TestMarkTellsNewIDFromLogout(t *testing.T) {
	seed := need.Seed(t)
	dice := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		m := withMarks()
		m.do(`SET|j:old|{"u":"ann"};SET|j:phone|{"u":"ann"}`)
		m.sleep(60_000)
		value, want := m.valueOf("j:old"), "new-id"
		pause := []Millis{0, endings.Window - 1, 8000}[dice.IntN(3)]
		carried := dice.IntN(3)
		switch carried {
		case 1: // the application allows one device, and logs out the other
			value, want = `{"u":"ann"}`, "logout"
			if pause < endings.Window {
				want = "logout~new-id"
			}
		case 2: // it is another session that continues
			value, want = m.valueOf("j:phone"), "logout"
		}
		steps := []string{"DEL|j:old", "SET|j:new|" + value}
		if carried == 0 && dice.IntN(3) == 0 {
			steps[0] = "SET|j:old|{}"
		}
		dice.Shuffle(2, func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
		m.do(steps[0])
		m.sleep(pause)
		m = m.restored(t)
		m.do(steps[1])
		for range 2 {
			got, ofKey := causesIn(m.do("SESSION|HISTORY|ann")), causesIn(m.do("SESSION|EXPLAIN|j:old"))
			if got != want || ofKey != got {
				t.Fatalf("seed %d: %q, %d ms apart: the user has %q and the key %q, want %q", seed, steps, pause, got, ofKey, want)
			}
			m.sleep(120_000)
		}
	}
}

// A session that has changed its id and has kept the old keys ends with a logout, and so does the old key's much later.
func TestLogoutAfterChangesOfID(t *testing.T) {
	m := withMarks()
	m.do(`SET|j:0|{"u":"ann"}`)
	for i := range 2 {
		m.sleep(3000)
		m.do(fmt.Sprintf("SET|j:%d|%s", i+1, m.valueOf(fmt.Sprint("j:", i))))
	}
	m.do("DEL|j:2")
	m.sleep(60_000)
	m.do("DEL|j:0")
	m.wantCauses(t, "SESSION|HISTORY|ann", "logout logout")
}

// A proven change of id is counted as one, and its login explains no other deletion.
func TestNewIDIsCountedOnlyAsFact(t *testing.T) {
	m := withMarks()
	m.do(`SET|j:old|{"u":"ann"};SET|j:phone|{"u":"ann"};SET|j:bob|{"u":"bob"}`)
	m.sleep(60_000)
	m.do("SET|j:new|" + m.valueOf("j:old") + `;DEL|j:old;DEL|j:phone;DEL|j:bob;SET|j:bob2|{"u":"bob"}`)
	m.sleep(60_000)
	m.wantCauses(t, "SESSION|HISTORY|ann", "logout new-id")
	got, want := m.countsByCause(), "[logout:2 new-id:1]"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The note that corrects a logout does not let an import bring back the old id.
func TestImportSkipsOldID(t *testing.T) {
	m := withMarks()
	m.do(`SET|j:old|{"u":"ann"}`)
	value := m.valueOf("j:old")
	m.do("DEL|j:old")
	m.sleep(8000)
	m.do("SET|j:new|" + value)
	m.sleep(3600_000)
	got := m.do("SESSION|RESTORE|j:old|0|" + value + "|")
	if got != "+ENDED" {
		t.Errorf("got %s", got)
	}
}

// What cluster version 8 has guessed is called a guess after the rise, and its history claims no time before that.
func TestHistoryOfVersion8(t *testing.T) {
	m := newVersioned(Version8)
	m.now = 1_700_000_000_000
	m.do("POLICY|SET|s:|USER|@text;SET|s:1|ann;RENAME|s:1|s:2;DEL|s:2;SET|s:3|ann")
	m.sleep(5000)
	m.do("DEL|s:3;SET|s:4|ann")
	m.wantCauses(t, "SESSION|HISTORY|ann", "new-id new-id new-id")
	m = m.restored(t)
	m.v = Version9
	m.wantCauses(t, "SESSION|HISTORY|ann", "logout~new-id logout~new-id new-id")
	want := fmt.Sprint("since :", m.now, " ")
	m.sleep(5000)
	got := m.do("SESSION|HISTORY|ann")
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
