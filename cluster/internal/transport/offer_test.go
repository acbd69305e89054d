package transport

import (
	"io"
	"net"
	"testing"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/member"
	"holdfast/cluster/internal/parttest"
)

// An offer goes only to the member's process that has accepted this term's history, and proves nothing about that member's log.
func TestRecipientOfOffer(t *testing.T) {
	for name, test := range map[string]struct {
		boot, followed uint64
		want           bool
	}{
		"the member":                  {2, parttest.Term, true},
		"another process":             {9, parttest.Term, false},
		"without this term's history": {2, parttest.Term - 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			parttest.Run(t, 3, func(t *testing.T, rig *parttest.Rig) {
				rig.Start("n1")
				transport := &Transport{Deps: Deps{Env: rig.Env, Offers: rig.Offers, CopyDetector: &member.CopyDetector{}}}
				to := &bus.Process{Hello: rig.Others["n2"].Says}
				to.Directory = "d"
				transport.CopyDetector.Load(map[string]member.HighWaterMark{"n2": {Directory: "d"}})
				acceptedHistoryOf(to).Store(test.followed)
				near, far := net.Pipe()
				conn := newEntryConn(near)
				conn.boot = test.boot
				go func() {
					defer near.Close()
					transport.offerCommit(conn, to, rig.Distant(2))
				}()
				if sent, _ := io.ReadAll(far); (len(sent) > 0) != test.want {
					t.Errorf("sent %q", sent)
				}
				if marks := transport.CopyDetector.TakeUnsaved(func(string) bool { return true }); len(marks) > 0 {
					t.Errorf("the copy detector has %v", marks)
				}
			})
		})
	}
}
