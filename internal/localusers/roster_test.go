package localusers

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// slowDirectory is a directory service that takes a second for each account's groups.
type slowDirectory struct {
	mu      sync.Mutex
	ids     map[string]uint32
	members map[uint32][]uint32
	outage  error
	lookups int
}

func (d *slowDirectory) change(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *slowDirectory) user(name string) (id uint32, err error) {
	d.change(func() { id = d.ids[name] })
	if id == 0 {
		return 0, ErrUnknown
	}
	return id, nil
}

func (d *slowDirectory) group(name string) (uint32, error) { return d.user(name) }

func (d *slowDirectory) groupsOf(uid uint32) (gids []uint32, err error) {
	time.Sleep(time.Second) // wall time: the tests that list a group run in a bubble
	d.change(func() {
		d.lookups++
		if err = d.outage; err == nil {
			gids = d.members[uid]
		}
	})
	return gids, err
}

func (d *slowDirectory) name(uid uint32) string {
	return map[uint32]string{1: "ada", 2: "all", 3: "two words"}[uid]
}

func isAdmitted(r *roster, uid uint32) bool {
	admitted, _ := r.decide(context.Background(), account{uid: uid})
	return admitted
}

func TestNameThatAppearsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &slowDirectory{ids: map[string]uint32{}}
		r := newRoster(List{"ada"}, d)
		if isAdmitted(r, 1) || r.known.Load().err == nil {
			t.Fatal("an unknown name admits an account, or is not reported")
		}
		d.change(func() { d.ids["ada"] = 1 })
		time.Sleep(refusalLifetime)
		if !isAdmitted(r, 1) || isAdmitted(r, 2) {
			t.Error("want ada alone to be admitted")
		}
	})
}

func TestGroupMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &slowDirectory{ids: map[string]uint32{"web": 33}, members: map[uint32][]uint32{1: {7, 33}, 2: {7}, 4: {33}}}
		r := newRoster(List{"@web"}, d)
		var crowd sync.WaitGroup
		for range 100 {
			crowd.Go(func() {
				if !isAdmitted(r, 1) || isAdmitted(r, 2) {
					t.Error("want the member alone to be admitted")
				}
			})
		}
		crowd.Wait()
		if d.lookups != 2 {
			t.Errorf("got %d lookups for two accounts", d.lookups)
		}

		d.change(func() { d.outage = errors.New("timeout") })
		for range 60 {
			time.Sleep(time.Second)
			if !r.knows(account{uid: 1}) {
				t.Fatal("a busy member has to wait, or is locked out by an outage")
			}
		}
		if isAdmitted(r, 4) {
			t.Error("a failed lookup admits an account")
		}

		d.change(func() { d.outage, d.members = nil, nil })
		time.Sleep(2 * memberLifetime)
		if r.knows(account{uid: 1}) || isAdmitted(r, 1) {
			t.Error("a former member is admitted")
		}
	})
}

// The advice must not name an entry that means something else.
func TestEntryForAnAccount(t *testing.T) {
	r := newRoster(nil, new(slowDirectory))
	for uid, want := range map[uint32]string{1: "ada", 2: "2", 3: "3"} {
		if _, got := r.decide(t.Context(), account{uid: uid}); got != want {
			t.Errorf("uid %d: got %q, want %q", uid, got, want)
		}
	}
}
