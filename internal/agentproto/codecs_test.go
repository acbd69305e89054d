package agentproto

import (
	"reflect"
	"testing"

	"holdfast/fsm"
)

// codec is a decoder and its encoder, without their types.
type codec struct {
	value  reflect.Type
	decode func([]byte) (any, error)
	encode func(any) []byte
}

func codecOf[T any](decode func([]byte) (T, error), encode func(T) []byte) codec {
	return codec{reflect.TypeFor[T](), func(b []byte) (any, error) { return decode(b) }, func(v any) []byte { return encode(v.(T)) }}
}

// decodedWrite holds the results of DecodeWrite.
type decodedWrite struct {
	secret []byte
	group  fsm.AgentGroup
}

// codecs has every decoder of the package, by its name without "Decode".
var codecs = map[string]codec{
	"Keepalive":   codecOf(DecodeKeepalive, Keepalive.Encode),
	"Ping":        codecOf(DecodePing, Ping.Encode),
	"Probe":       codecOf(DecodeProbe, Probe.Encode),
	"Identity":    codecOf(DecodeIdentity, Identity.Encode),
	"Number":      codecOf(DecodeNumber, Number.Encode),
	"Renewed":     codecOf(DecodeRenewed, Renewed.Encode),
	"Resume":      codecOf(DecodeResume, Resume.Encode),
	"Welcome":     codecOf(DecodeWelcome, Welcome.Encode),
	"WriteAnswer": codecOf(DecodeWriteAnswer, WriteAnswer.Encode),
	"Read":        codecOf(DecodeRead, Read.Encode),
	"ReadAnswer":  codecOf(DecodeReadAnswer, ReadAnswer.Encode),
	"TouchAnswer": codecOf(DecodeTouchAnswer, TouchAnswer.Encode),
	"Call":        codecOf(DecodeCall, Call.Encode),
	"Publish":     codecOf(DecodePublish, Publish.Encode),
	"Await":       codecOf(DecodeAwait, Await.Encode),
	"Unblocked":   codecOf(DecodeUnblocked, Unblocked.Encode),
	"Event":       codecOf(DecodeEvent, Event.Encode),
	"Replies":     codecOf(func(b []byte) (Replies, error) { return DecodeReplies(b, 1) }, Replies.Encode),
	"Listen":      codecOf(func(b []byte) (Listen, error) { return DecodeListen(b, 3) }, Listen.Encode),
	"Report":      codecOf(func(b []byte) (Report, error) { return DecodeReport(b, 3) }, Report.Encode),
	"Calls": codecOf(func(b []byte) ([]fsm.Call, error) {
		calls, _, err := DecodeCalls(b)
		return calls, err
	}, EncodeCalls),
	"Publication": codecOf(func(b []byte) (Publication, error) {
		p, _, err := DecodePublication(b)
		return p, err
	}, func(p Publication) []byte { return p.Append(nil) }),
	"KeyChanges": codecOf(func(b []byte) (KeyChanges, error) { return DecodeKeyChanges(b), nil }, func(m KeyChanges) []byte {
		payload, authors := m.Encode()
		return Event{Payload: payload, Authors: authors}.Body()
	}),
	"Write": codecOf(func(b []byte) (w decodedWrite, err error) {
		w.secret, w.group, err = DecodeWrite(b)
		return w, err
	}, func(w decodedWrite) []byte {
		section := fsm.Section{Incarnation: w.group.Incarnation, LowWater: w.group.LowWater, Count: len(w.group.Requests)}
		for i, request := range w.group.Requests {
			section.Requests = fsm.AppendRequest(section.Requests, w.group.Numbers[i], request)
		}
		return Write{Secret: w.secret, Again: w.group.Again, Section: section}.Encode()
	}),
}

// raw is a message or an answer that is not encoded.
type raw string

// codecFor returns the codec for the type of a value.
func codecFor(t *testing.T, value any) codec {
	if _, isRaw := value.(raw); isRaw {
		return codecOf(func(b []byte) (raw, error) { return raw(b), nil }, func(r raw) []byte { return []byte(r) })
	}
	for _, c := range codecs {
		if c.value == reflect.TypeOf(value) {
			return c
		}
	}
	t.Fatalf("there is no codec for %T", value)
	return codec{}
}
