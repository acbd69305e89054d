package wait

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWithin(t *testing.T) {
	notYet, ended := errors.New("not yet"), errors.New("ended")
	for _, test := range []struct {
		name       string
		third      error // what the check says from its third call on
		want       error
		wantWaited time.Duration
	}{
		{"the condition becomes true", nil, nil, 2 * interval},
		{"it cannot become true", GiveUp(ended), ended, 2 * interval},
		{"it never does", notYet, notYet, time.Second + interval},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, calls := time.Now(), 0
			err := Within(time.Second, func() error {
				calls++
				if calls < 3 {
					return notYet
				}
				return test.third
			})
			if waited := time.Since(began); err != test.want || waited != test.wantWaited {
				t.Errorf("%s: got %v after %v, want %v after %v", test.name, err, waited, test.want, test.wantWaited)
			}
		})
	}
}
