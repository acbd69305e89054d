package cluster

import (
	"io/fs"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/cluster/internal/rpc"
	"holdfast/cluster/storage"
	"holdfast/fsm"
	"holdfast/fsm/wire"
	"holdfast/test/kit/wait"
)

// hangingFS is the system's file system until hang is called. From then on every look at a directory waits for the end of the test.
type hangingFS struct {
	storage.SystemFS
	resumed atomic.Pointer[chan struct{}]
	waiting atomic.Int32 // each of these calls would hold a thread
}

func (h *hangingFS) hang(t *testing.T) {
	resumed := make(chan struct{})
	h.resumed.Store(&resumed)
	t.Cleanup(func() { close(resumed) })
}

func (h *hangingFS) wait() {
	if resumed := h.resumed.Load(); resumed != nil {
		h.waiting.Add(1)
		<-*resumed
	}
}

func (h *hangingFS) Stat(path string) (fs.FileInfo, error) {
	h.wait()
	return h.SystemFS.Stat(path)
}

func (h *hangingFS) List(dir string) ([]string, error) {
	h.wait()
	return h.SystemFS.List(dir)
}

// Questions that need a hung disk neither hold up the other RPCs of their link, nor pile up threads.
func TestHungDiskStallsNoLink(t *testing.T) {
	for name, kind := range map[string]byte{"disk": rpc.Disk, "log": rpc.LogState, "silence": rpc.Silent} {
		inBubble(t, name, func(t *testing.T) {
			disk := &hangingFS{}
			c := newSite(t).onSystemDisk().form(3, func(config *Config) {
				undisturbed(config)
				if config.ID == "n3" {
					config.FS, config.TrailingLogs = disk, 0 // without a log, only the snapshot has the last term
				}
			})
			c.lead(0)
			c.write(0, "SET k v")
			time.Sleep(5 * time.Second)
			if err := c.nodes[2].Save(t.Context()); err != nil {
				t.Fatal(err)
			}
			disk.hang(t)
			l := c.nodes[1].peers.Link("n3")
			const questions = 100
			for range questions {
				l.Send(kind, consensus.Leadership{}.Encode(), func([]byte, error) {})
			}
			if _, err := l.Call(rpc.Term, nil, time.Minute); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if got := disk.waiting.Load(); got >= questions {
				t.Errorf("%d calls wait for the disk", got)
			}
		})
	}
}

// A script holds the keyspace for up to half a second. A goroutine that waits for its lock would stop virtual time.
func TestScriptStallsNoLink(t *testing.T) {
	n := newRealCluster(t, 1, undisturbed).nodes[0]
	var l *bus.Link
	wait.For(t, func() (err error) {
		l, err = n.bus.DialLink(n.config.Bus, "", time.Minute)
		return err
	})
	defer l.Close()
	go l.Run()
	running, ended := make(chan struct{}), make(chan struct{})
	defer close(ended)
	n.machine.OnScript = func(uint64) fsm.ScriptWatcher {
		close(running)
		<-ended
		return nil
	}
	go n.writer.WriteCommand(t.Context(), call("EVAL return 0"))
	<-running

	var question wire.Encoder
	question.String("n1")
	var handled atomic.Bool
	l.Send(rpc.Registered, question.Buf, func([]byte, error) {})
	l.Send(rpc.Term, nil, func(_ []byte, err error) { handled.Store(err == nil) })
	wait.Until(t, "the link's reader to go on", handled.Load)
}
