package base

// Mutex is a channel-based mutex for locks that may be held for long, for example across a wait for a timer, a disk or
// another node. Tests need it, because virtual time (testing/synctest) does not advance while a goroutine waits for a
// sync.Mutex.
type Mutex chan struct{}

func NewMutex() Mutex { return make(Mutex, 1) }

func (m Mutex) Lock()   { m <- struct{}{} }
func (m Mutex) Unlock() { <-m }
