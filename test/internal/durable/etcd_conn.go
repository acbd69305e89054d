package durable

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers of the fields that are used, from etcd's rpc.proto and kv.proto.
const (
	requestKey, requestValue = 1, 2 // RangeRequest and PutRequest
	rangePairs               = 2    // RangeResponse
	pairValue                = 5    // KeyValue
	txnSuccess, txnResponses = 2, 3 // TxnRequest and TxnResponse
	opRange, opPut           = 1, 2 // RequestOp and ResponseOp
	responseHeader           = 1    // all responses
	headerMember             = 2    // ResponseHeader
	statusLeader             = 4    // StatusResponse
	listMembers              = 2    // MemberListResponse
	memberIsLearner          = 5    // Member
)

// etcdConn uses etcd's native API. Its reads are linearizable, which is the default.
type etcdConn struct {
	*grpcConn
	style Style
}

func dialEtcd(addr string, style Style) (*etcdConn, error) {
	c, err := dialGRPC(addr)
	return &etcdConn{c, style}, err
}

// send gives batched reads a transaction of their own, because one without writes stays out of the log.
func (c *etcdConn) send(requests []*request) error {
	var reads, saves []*request
	for _, r := range requests {
		switch {
		case c.style == Batched && r.saving:
			saves = append(saves, r)
		case c.style == Batched:
			reads = append(reads, r)
		case r.saving:
			c.begin("/etcdserverpb.KV/Put", operation(r), []*request{r})
		default:
			c.begin("/etcdserverpb.KV/Range", operation(r), []*request{r})
		}
	}
	c.beginTransaction(opRange, reads)
	c.beginTransaction(opPut, saves)
	return c.flush()
}

func (c *etcdConn) beginTransaction(op protowire.Number, requests []*request) {
	if len(requests) == 0 {
		return
	}
	var txn []byte
	for _, r := range requests {
		txn = appendField(txn, txnSuccess, appendField(nil, op, operation(r)))
	}
	c.begin("/etcdserverpb.KV/Txn", txn, requests)
}

// operation returns the RangeRequest or PutRequest that a request is at.
func operation(r *request) []byte {
	message := appendField(nil, requestKey, []byte(r.key))
	if r.saving {
		return appendField(message, requestValue, []byte(r.value))
	}
	return message
}

func (c *etcdConn) receive(done []*request) ([]*request, error) {
	ended, err := c.next()
	for _, k := range ended {
		responses := [][]byte{k.message()}
		if c.style == Batched {
			responses = fields(k.message(), txnResponses)
		}
		if len(responses) != len(k.requests) {
			return nil, fmt.Errorf("%d responses to a transaction of %d", len(responses), len(k.requests))
		}
		for i, response := range responses {
			if c.style == Batched {
				response = field(response, opRange)
			}
			if r := k.requests[i]; !r.saving {
				r.found = checksum(field(response, rangePairs, pairValue))
			}
		}
		done = append(done, k.requests...)
	}
	return done, err
}

func appendField(message []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), value)
}

// fields returns the values of a repeated field of a protocol buffer, up to any damage. Numbers stay encoded.
func fields(message []byte, number protowire.Number) (values [][]byte) {
	for {
		found, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return values
		}
		if found == number {
			_, _, tag := protowire.ConsumeTag(message)
			value := message[tag:size]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			values = append(values, value)
		}
		message = message[size:]
	}
}

// field returns the value at a path through nested messages, or nil.
func field(message []byte, path ...protowire.Number) []byte {
	for _, number := range path {
		values := fields(message, number)
		if len(values) == 0 {
			return nil
		}
		message = values[0]
	}
	return message
}
