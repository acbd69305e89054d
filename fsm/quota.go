package fsm

import "holdfast/fsm/quota"

// originQuota divides the memory for blocked clients, or for watched keys, by origin.nonce. Each node is a holder, and
// so are all agents of one user together, because they register with the same nonce.
type originQuota struct{ quota.Table[uint64] }

func (q *originQuota) add(holder uint64, bytes int) { q.Add(holder, int64(bytes)) }

func (q *originQuota) fits(holder uint64, bytes, pool int) bool {
	return q.Fits(holder, int64(bytes), int64(pool))
}

// countQuotas rebuilds the quotas after a snapshot was restored.
func (m *Machine) countQuotas() {
	m.watches.quota, m.waiters.quota = originQuota{}, originQuota{}
	for _, w := range m.watches.byID {
		w.holder = m.dedup.nonceOf(w.id.origin)
		m.watches.quota.add(w.holder, w.bytes())
	}
	for _, w := range m.waiters.waiting {
		w.holder = m.dedup.nonceOf(w.id.origin)
		m.waiters.quota.add(w.holder, w.bytes())
	}
}
