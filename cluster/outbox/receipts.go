package outbox

import (
	"context"
	"time"

	"holdfast/fsm"
)

// receipts tracks the replies with popped elements that have arrived, and that the state machine still keeps.
//
// The state machine has limited room for such replies, and pops nothing more without room. The next batch frees the
// replies to requests by its low-water mark, but an idle sender has no next batch, and the answers for blocked clients
// have no sequence number. The outbox therefore confirms what is left with an fsm.Receipt. The fields are guarded by
// Outbox.mu.
type receipts struct {
	clients     []uint64 // numbers of the blocked clients whose answers are unconfirmed
	clientBytes int
	lastPopped  uint64 // highest sequence number of an unconfirmed reply with fsm.FatePopped, or 0
	poppedBytes int

	timer   *time.Timer // calls sendReceipt at due; nil before the first receipt
	due     time.Time   // zero while the timer is not set
	sending bool        // a receipt is in flight
}

// A receipt waits for receiptDelay, so that it covers many replies or becomes unnecessary. Once the unconfirmed replies
// take urgentReceiptBytes, it waits only for urgentReceiptDelay, because a burst may need their room.
const (
	receiptDelay       = time.Second
	urgentReceiptDelay = 2 * time.Millisecond
	urgentReceiptBytes = 64 << 10
)

// Received confirms that the blocked client with the given number has its answer. It does not block. The cluster
// version must be at least fsm.VersionReceipts.
func (o *Outbox) Received(number uint64, answer fsm.Reply) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := &o.receipts
	r.clients = append(r.clients, number)
	r.clientBytes += len(answer) + fsm.KeptReplyOverhead
	o.scheduleReceipt()
}

// notePopped records that a reply with fsm.FatePopped has arrived. The caller holds mu.
func (o *Outbox) notePopped(seq uint64, reply fsm.Reply) {
	r := &o.receipts
	r.lastPopped = max(r.lastPopped, seq)
	r.poppedBytes += len(reply) + fsm.KeptReplyOverhead
	o.scheduleReceipt()
}

// noteLowWater records that a batch with the given low-water mark is being sent.
func (r *receipts) noteLowWater(lowWater uint64) {
	if lowWater >= r.lastPopped {
		r.lastPopped, r.poppedBytes = 0, 0
	}
}

// scheduleReceipt sets the timer for the unconfirmed replies, unless it fires in time already. The caller holds mu.
func (o *Outbox) scheduleReceipt() {
	r := &o.receipts
	bytes := r.clientBytes + r.poppedBytes
	if bytes == 0 || r.sending {
		return
	}
	delay := receiptDelay
	if bytes >= urgentReceiptBytes {
		delay = urgentReceiptDelay
	}
	due := time.Now().Add(delay)
	if !r.due.IsZero() && !due.Before(r.due) {
		return
	}
	r.due = due
	if r.timer == nil {
		r.timer = time.AfterFunc(delay, o.sendReceipt)
		return
	}
	r.timer.Reset(delay)
}

// sendReceipt confirms the replies that no batch has confirmed meanwhile. It does not retry after an error, because the
// state machine frees them anyway after fsm.ReplyRetention.
func (o *Outbox) sendReceipt() {
	r := &o.receipts
	o.mu.Lock()
	r.due = time.Time{}
	if r.sending || r.clientBytes+r.poppedBytes == 0 {
		o.mu.Unlock()
		return
	}
	receipt := fsm.Receipt(r.clients)
	r.clients, r.clientBytes, r.sending = nil, 0, true
	o.mu.Unlock()

	_, err := o.Write(context.Background(), []fsm.Request{{Calls: []fsm.Call{receipt}}}, 0)

	o.mu.Lock()
	defer o.mu.Unlock()
	r.sending = false
	if err != nil {
		r.lastPopped, r.poppedBytes = 0, 0
	}
	o.scheduleReceipt()
}
