package bus

import "sync"

// Slots lets other packages attach state to a Link or a Process, so that the state is discarded with it. Each package
// uses a type of its own as the key: see Slot.
type Slots struct{ byType sync.Map }

// Slot returns the value of type T in s. The first call creates it as a zero value, and passes it to prepare unless
// that is nil.
func Slot[T any](s *Slots, prepare func(*T)) *T {
	key := (*T)(nil)
	if value, ok := s.byType.Load(key); ok {
		return value.(*T)
	}
	fresh := new(T)
	if prepare != nil {
		prepare(fresh)
	}
	value, _ := s.byType.LoadOrStore(key, fresh)
	return value.(*T)
}
