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

// pipeline sends entries to a distant follower without waiting for the responses to earlier ones. It borrows the
// entrySender's connection. A request that cannot use that connection waits for all outstanding responses, and then
// goes through Transport.AppendEntries.
//
// It replaces raft's own pipeline, which would bypass the transport's checks, and whose sender can block forever once a
// follower has answered with a later term (github.com/hashicorp/raft/issues/612).
type pipeline struct {
	transport *Transport
	id        raft.ServerID
	target    raft.ServerAddress

	sent       chan *appendCall       // in-flight requests for the receive goroutine, in the order of their responses
	unanswered sync.WaitGroup         // counts the requests whose response has not been handled yet
	taken      base.Signal            // signalled when the receive goroutine takes a request from sent
	answers    chan raft.AppendFuture // completed requests, which raft consumes
	ended      atomic.Bool            // whether raft has been given a failed response, after which it reads no more
	closed     chan struct{}

	// Only raft's replication goroutine for this follower uses the fields below.
	link *bus.Link  // the link whose entrySender has lent this pipeline the connection conn
	conn *entryConn // the borrowed entry connection; nil while the entrySender has it
}

// appendCall is one request in a pipeline, and implements raft.AppendFuture. Raft consumes it only once it is complete;
// a failure is reported as a response without Success.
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

// AppendEntriesPipeline implements raft.Transport. Raft calls it whenever a follower has caught up. It supports
// pipelining only while the nodes are distant: see overlap.Plan.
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
	requested := len(request.Entries)
	err := t.prepare(request)
	if err != nil {
		return nil, err
	}
	call := &appendCall{request: request, response: response, start: time.Now()}
	call.to, err = t.streams.memberProcess(string(p.id))
	if err != nil {
		return nil, err
	}
	// End the pipeline if the follower has a backlog, which raft would send through a pipeline no faster than new
	// entries arrive.
	backlog := requested >= MaxAppendEntries || len(request.Entries) < requested || t.needsRepeats(string(p.id), request)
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
		// Return an error, which makes raft leave the pipeline at once. Without the error, raft could consume the
		// wakeup for the next entry on a pipeline that accepts no more requests, and would send that entry only when
		// its timer fires.
		return nil, consensus.ErrPipelineEnded
	}
	return call, nil
}

// send writes a request to the pipeline's connection, followed by a commit offer if one may be made. It returns false
// if the request must go through Transport.AppendEntries instead. That is so without a connection, for a large request,
// for an empty one to a follower that is up to date, and while the follower has yet to accept this leader's log history
// (see package forkguard).
func (p *pipeline) send(call *appendCall) bool {
	id, request := string(p.id), call.request
	if !fitsEntryConn(request) || acceptedHistoryOf(call.to).Load() != request.Term || p.transport.idling.upToDate(id, request) != nil {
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
		p.conn.Close() // the receive goroutine then reports the failure to raft
	}
	p.unanswered.Add(1)
	p.sent <- call
	p.transport.offerCommit(p.conn, call.to, request)
	p.awaitRoom()
	return true
}

// awaitRoom blocks raft's replication to the follower while the window of in-flight requests is full. New entries
// accumulate meanwhile, so a follower whose disk is slower than the quorum's gets several entries per fsync, and does
// not fall behind.
func (p *pipeline) awaitRoom() {
	for len(p.sent) >= p.transport.Distance.Plan().Entries().Window {
		<-p.taken
	}
}

// receive reads the follower's responses and delivers them to raft, until the pipeline is closed.
func (p *pipeline) receive() {
	for call := range p.sent {
		p.taken.Send()
		response, err := call.conn.response()
		if err == nil {
			// The response counts only if the process that sent it has not been replaced, and is still trusted as the
			// member.
			err = checkTerm(call.to.Current.Err(), response.Term)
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

// deliver hands a completed request to raft. After an unsuccessful request, raft closes the pipeline and stops
// pipelining, so deliver drops all requests that complete later.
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

// drain waits for all outstanding responses, and returns the connection to the entrySender.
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
