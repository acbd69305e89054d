package fsm

// limitServedV8 bounds the answers that are retained for blocked clients before the cluster version VersionReceipts. It
// drops the oldest ones, even with elements, while all together exceed maxReplies, but spares the newest.
func (m *Machine) limitServedV8() {
	served := m.waiters.served
	for served.bytes() > m.maxReplies() && served.byID.Len() > 1 {
		served.remove(served.oldest())
	}
}

// orphanServedV8 handles the answers for an incarnation that ends before the cluster version VersionReceipts. They stay
// until they expire, and count against no holder, as they would after a restore.
func (m *Machine) orphanServedV8(incarnation uint64) {
	for k := range m.waiters.served.of(incarnation) {
		m.waiters.served.setHolder(k, 0)
	}
}
