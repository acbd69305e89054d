package propose

import (
	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readSection also checks the requests: no node could apply an entry with malformed ones, and every node would
// stop at an unknown command.
func readSection(d *wire.Decoder) fsm.Section {
	s := fsm.ReadSection(d)
	if s.Check(fsm.LatestVersion) != nil {
		d.Fail()
	}
	return s
}

// AppendBatch encodes a batch on its way to the leader:
//
//	section | expected bytes of replies | 0
//
// A leader of an older version ignores what follows the section.
func AppendBatch(e *wire.Encoder, b outbox.Batch) {
	fsm.AppendSection(e, b.Section)
	e.Uint(uint64(b.ReplyBytes))
	e.Uint(0) // groups with reads beside the log
}

func readBatch(d *wire.Decoder) outbox.Batch {
	b := outbox.Batch{Section: readSection(d)}
	if d.Left() == 0 {
		return b // from a node of an older version
	}
	b.ReplyBytes = int(min(d.Uint(), bus.MaxFrameBytes))
	b.Reads = readGroupReads(d, b.Incarnation)
	return b
}

// appendAnswer encodes the answer to a batch: replies | index | { replies } | fates. There is a list of replies
// for each group with reads.
func appendAnswer(e *wire.Encoder, answer outbox.Answer) {
	fsm.AppendReplies(e, answer.Replies)
	e.Uint(answer.Index)
	for _, replies := range answer.Reads {
		fsm.AppendReplies(e, replies)
	}
	fsm.AppendFates(e, answer.Fates)
}

// ReadAnswer decodes the answer to a batch from AppendBatch.
func ReadAnswer(d *wire.Decoder) outbox.Answer {
	answer := outbox.Answer{Replies: fsm.ReadReplies(d)}
	if d.Left() == 0 {
		return answer // from a leader of an older version
	}
	answer.Index = d.Uint()
	answer.Fates = fsm.ReadFates(d)
	return answer
}
