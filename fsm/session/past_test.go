package session

import "testing"

func FuzzPast(f *testing.F) {
	f.Add(Past{Record{User: UserOf([]byte("ann")), Began: 5, Asked: 9, Limit: Idle, Named: true, Traits: Marked}, 7}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second Past
		if !first.Decode(data) {
			return
		}
		first.ID, first.Group = ID{}, 0
		if !second.Decode(first.Encode()) || second != first {
			t.Errorf("%+v became %+v", first, second)
		}
	})
}
