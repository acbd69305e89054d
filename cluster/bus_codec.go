package cluster

import (
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// Fields that several messages between nodes contain. Package wire encodes the plain ones.

// readSection also checks the requests: no node could apply an entry with malformed ones, and every node would
// stop at an unknown command.
func readSection(d *wire.Decoder) fsm.Section {
	s := fsm.ReadSection(d)
	if s.Check(fsm.LatestVersion) != nil {
		d.Fail()
	}
	return s
}

// appendBatch encodes a batch on its way to the leader:
//
//	section | expected bytes of replies | count | { first write | reads }
//
// A leader of an older version ignores what follows the section.
func appendBatch(e *wire.Encoder, b outbox.Batch) {
	fsm.AppendSection(e, b.Section)
	e.Uint(uint64(b.ReplyBytes))
	e.Uint(uint64(len(b.Reads)))
	for _, group := range b.Reads {
		e.Uint(group.First)
		e.Bytes(group.Encoded)
	}
}

func readForwarded(d *wire.Decoder) forwarded {
	f := forwarded{section: readSection(d)}
	if d.Left() == 0 {
		return f // from a node of an older version
	}
	f.replyBytes = int(min(d.Uint(), maxFrameBytes))
	f.reads = make([]*fsm.GroupReads, d.Count())
	for i := range f.reads {
		f.reads[i] = &fsm.GroupReads{Incarnation: f.section.Incarnation, First: d.Uint(), Encoded: d.Bytes()}
	}
	return f
}

// appendProposed encodes the answer to a batch: replies | index | { replies } | fates. There is a list of replies
// for each group with reads.
func appendProposed(e *wire.Encoder, p outbox.Answer) {
	fsm.AppendReplies(e, p.Replies)
	e.Uint(p.Index)
	for _, replies := range p.Reads {
		fsm.AppendReplies(e, replies)
	}
	fsm.AppendFates(e, p.Fates)
}

// readProposed decodes the answer to a batch in which a number of groups have reads.
func readProposed(d *wire.Decoder, groups int) outbox.Answer {
	p := outbox.Answer{Replies: fsm.ReadReplies(d)}
	if d.Left() == 0 {
		return p // from a leader of an older version
	}
	p.Index = d.Uint()
	for range groups {
		p.Reads = append(p.Reads, fsm.ReadReplies(d))
	}
	p.Fates = fsm.ReadFates(d)
	return p
}
