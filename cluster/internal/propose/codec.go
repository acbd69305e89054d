package propose

import (
	"math"

	"holdfast/cluster/internal/bus"
	"holdfast/cluster/outbox"
	"holdfast/fsm"
	"holdfast/fsm/wire"
)

// readSection decodes an fsm.Section, the part of a batch that enters the log, and fails d if its requests are invalid.
// No node could apply an entry with a malformed request, and every node would stop at an unknown command.
func readSection(d *wire.Decoder) fsm.Section {
	s := fsm.ReadSection(d)
	if s.Check(fsm.LatestVersion) != nil {
		d.Fail()
	}
	return s
}

// AppendBatch encodes a batch as the payload of the Propose RPC to the leader:
//
//	section | expected bytes of replies | 0
//
// A leader of an older version ignores what follows the section.
func AppendBatch(e *wire.Encoder, b outbox.Batch) {
	fsm.AppendSection(e, b.Section)
	e.Uint(uint64(b.ReplyBytes))
	e.Uint(0) // the length of outbox.Batch.Reads, which only release 0.2.0 fills
}

func readBatch(d *wire.Decoder) outbox.Batch {
	b := outbox.Batch{Section: readSection(d)}
	if d.Left() == 0 {
		return b // a node of an older version sends only the section
	}
	b.ReplyBytes = int(min(d.Uint(), bus.MaxFrameBytes))
	b.Reads = readGroupReads(d, b.Incarnation)
	return b
}

// appendAnswer encodes the leader's answer to a batch:
//
//	replies | log index | { replies } | outcomes | { position | work }
//
// The first repeated part has one list of replies for each element of outbox.Batch.Reads. The second lasts to the end of
// the message, and an earlier release ignores it.
func appendAnswer(e *wire.Encoder, answer outbox.Answer) {
	fsm.AppendReplies(e, answer.Replies)
	e.Uint(answer.Index)
	for _, replies := range answer.Reads {
		fsm.AppendReplies(e, replies)
	}
	fsm.AppendFates(e, answer.Fates)
	for position, work := range answer.Work {
		e.Uint(uint64(position))
		e.Uint(uint64(work))
	}
}

// ReadAnswer decodes the leader's answer to a batch that was encoded with AppendBatch.
func ReadAnswer(d *wire.Decoder) outbox.Answer {
	answer := outbox.Answer{Replies: fsm.ReadReplies(d)}
	if d.Left() == 0 {
		return answer // a leader of an older version sends only the replies
	}
	answer.Index = d.Uint()
	answer.Fates = fsm.ReadFates(d)
	if d.Left() > 0 {
		answer.Work = map[int]int{}
	}
	for d.Left() > 0 && d.Err == nil {
		position := int(d.Uint())
		answer.Work[position] = int(min(d.Uint(), math.MaxInt32))
	}
	return answer
}
