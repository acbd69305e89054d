package base

// Mutex is a mutex that may be held for long, for example while its holder waits for a timer, a
// disk or another node. Tests need it: virtual time (testing/synctest) stands still while a
// goroutine waits for a sync.Mutex.
type Mutex chan struct{}

func NewMutex() Mutex { return make(Mutex, 1) }

func (m Mutex) Lock()   { m <- struct{}{} }
func (m Mutex) Unlock() { <-m }
