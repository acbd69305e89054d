package fsm

// interruptServingV7 is Machine.interruptServing before the cluster version orderedServing, in which the key loses its
// place among the changed keys.
func (m *Machine) interruptServingV7(k awaitedKey) { m.waiters.enqueueChanged(k) }
