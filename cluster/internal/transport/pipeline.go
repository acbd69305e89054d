package transport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/cluster/internal/base"
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/internal/consensus"
	"holdfast/internal/overlap"
)

// pipeline sends entries to a distant follower without waiting for its answer to the previous ones. It uses the connection of the
// entrySender. A request that does not fit there waits for the others, and then takes the transport's usual way.
//
// It takes the place of raft's own pipeline, which would bypass the transport's checks, and whose sender can wait for ever once a
// follower has answered with a later term (github.com/hashicorp/raft/issues/612).
type pipeline struct {
	transport *Transport
	id        raft.ServerID
	target    raft.ServerAddress

	sent       chan *appendCall       // to receive, in the order of the answers
	unanswered sync.WaitGroup         // counts those
	taken      base.Signal            // receive has taken one of them
	answers    chan raft.AppendFuture // to raft
	ended      atomic.Bool            // raft has got an answer after which it takes no more
	closed     chan struct{}

	// Only raft's goroutine for this follower uses these.
	link *bus.Link  // that conn belongs to
	conn *entryConn // nil while the entrySender has it
}

// appendCall is a request in a pipeline. Raft gets it only once it is answered, and a failure is a response without success.
type appendCall struct {
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	start    time.Time
	conn     *entryConn
	to       *bus.Process
}

func (c *appendCall) Error() error                          { return nil }
func (c *appendCall) Start() time.Time                      { return c.start }
func (c *appendCall) Request() *raft.AppendEntriesRequest   { return c.request }
func (c *appendCall) Response() *raft.AppendEntriesResponse { return c.response }

// AppendEntriesPipeline is called by raft whenever a follower has caught up.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if !t.Distance.Plan().Distant {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	p := &pipeline{transport: t, id: id, target: target, taken: base.NewSignal(),
		sent: make(chan *appendCall, overlap.MaxWrites), answers: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go p.receive()
	return p, nil
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.ended.Load() {
		return nil, consensus.ErrPipelineEnded
	}
	t := p.transport
	offered := len(request.Entries)
	err := t.prepare(request)
	if err != nil {
		return nil, err
	}
	call := &appendCall{request: request, response: response, start: time.Now()}
	call.to, err = t.streams.memberProcess(string(p.id))
	if err != nil {
		return nil, err
	}
	// In a pipeline, raft sends a backlog no faster than new entries come.
	backlog := offered >= MaxAppendEntries || len(request.Entries) < offered
	last := backlog || !t.Distance.Plan().Distant
	if !last && p.send(call) {
		return call, nil
	}
	p.drain()
	if err := t.AppendEntries(p.id, p.target, request, response); err != nil {
		return nil, err
	}
	p.deliver(call)
	if last || p.ended.Load() {
		// An error makes raft leave the pipeline at once. Otherwise it could spend its signal for the next entry on a pipeline
		// that takes no more, and send that entry only when its timer has run out.
		return nil, consensus.ErrPipelineEnded
	}
	return call, nil
}

// send returns false if a request has to take the usual way: it is long, needs the log's history, or is for an idle follower.
func (p *pipeline) send(call *appendCall) bool {
	id, request := string(p.id), call.request
	if !fitsEntryConn(request) || followedTerm(call.to).Load() != request.Term || p.transport.idling.upToDate(id, request) != nil {
		return false
	}
	if p.conn == nil {
		p.link, p.conn = p.transport.takeEntryConn(id)
	}
	if p.conn == nil {
		return false
	}
	call.conn = p.conn
	if p.conn.ask(request, p.transport.DeliveryTimeout()) != nil {
		p.conn.Close() // receive reports it
	}
	p.unanswered.Add(1)
	p.sent <- call
	p.transport.offerCommit(p.conn, call.to, request)
	p.awaitRoom()
	return true
}

// awaitRoom holds raft back while the follower owes more answers than entries may be in flight. One with a slower disk than the
// quorum's then gets several entries for each fsync, and does not fall behind.
func (p *pipeline) awaitRoom() {
	for len(p.sent) >= p.transport.Distance.Plan().Entries().Window {
		<-p.taken
	}
}

// receive reads the answers until the pipeline is closed.
func (p *pipeline) receive() {
	for call := range p.sent {
		p.taken.Send()
		response, err := call.conn.response()
		if err == nil {
			err = checkTerm(call.to.Current.Err(), response.Term) // only the member's present process counts
		}
		if err == nil {
			*call.response = response
		} else {
			call.conn.Close()
			call.conn.broken = true
		}
		if call.response.Success {
			p.transport.acknowledged(call.to, call.request)
		}
		p.deliver(call)
		p.unanswered.Done()
	}
}

// deliver gives raft an answer. After one without success, raft closes the pipeline and sends one request at a time.
func (p *pipeline) deliver(call *appendCall) {
	if p.ended.Load() {
		return
	}
	p.ended.Store(!call.response.Success || call.response.Term > call.request.Term)
	select {
	case p.answers <- call:
	case <-p.closed:
	}
}

// drain waits for all answers, and returns the connection to the entrySender.
func (p *pipeline) drain() {
	p.unanswered.Wait()
	if p.conn == nil {
		return
	}
	if p.conn.broken {
		p.conn = nil
	}
	entrySenderOf(p.link).put(p.conn)
	p.conn = nil
}

func (p *pipeline) Close() error {
	close(p.closed)
	p.drain()
	close(p.sent)
	return nil
}
