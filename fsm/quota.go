package fsm

import "holdfast/fsm/quota"

// holderQuota divides the memory for blocked clients, or for watched keys, among holders. A holder is identified by the
// nonce with which a node or an agent has registered in the log. Each node is thus one holder, and so are all agents of
// one ACL user together, because they register with the same nonce.
type holderQuota struct{ quota.Table[uint64] }

func (q *holderQuota) add(holder uint64, bytes int) { q.Add(holder, int64(bytes)) }

func (q *holderQuota) fits(holder uint64, bytes, pool int) bool {
	return q.Fits(holder, int64(bytes), int64(pool))
}

// countQuotas recomputes the quotas of watches, waiters and kept replies, which snapshots do not contain, after a restore.
func (m *Machine) countQuotas() {
	m.watches.quota, m.waiters.quota = holderQuota{}, holderQuota{}
	for _, w := range m.watches.byID {
		w.holder = m.dedup.nonceOf(w.id.incarnation)
		m.watches.quota.add(w.holder, w.bytes())
	}
	for _, w := range m.waiters.waiting {
		w.holder = m.dedup.nonceOf(w.id.incarnation)
		m.waiters.quota.add(w.holder, w.bytes())
	}
	for _, store := range []*replyStore{m.waiters.served, m.popped} {
		for k := range store.byID.From(0) {
			store.setHolder(k, m.dedup.nonceOf(k.id.incarnation))
		}
	}
}
