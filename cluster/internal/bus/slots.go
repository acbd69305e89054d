package bus

import "sync"

// Slots holds what parts know about one link or process, so that the knowledge ends with it. Each part uses a type of its own.
type Slots struct{ byType sync.Map }

// Slot returns the value of type T in s. The first call creates it, as a zero value that prepare may change if it is not nil.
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
