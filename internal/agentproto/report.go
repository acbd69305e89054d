package agentproto

import "holdfast/fsm/wire"

// Report is the message of REPORT. It lists an agent's named clients for CLIENT LIST or, if Number is 0, carries a Denial for ACL LOG.
type Report struct {
	Secret []byte // identifies the agent, whose previous report this one replaces
	Number uint64 // rises with each report, from 1
	Port   uint64 // the agent's client port
	Lines  []byte // the named clients as in CLIENT LIST
	Denial Denial // sent only if Number is 0; a node of release 0.3.0 ignores it and sees a report without clients
}

// Denial is a command that an agent has denied by itself for lack of permission. It is encoded as InMulti in one byte,
// followed by each argument as a string until the message ends.
type Denial struct {
	InMulti bool
	Args    [][]byte // the command line, with at least the name
}

// Encode returns the message of REPORT.
func (m Report) Encode() []byte {
	var e wire.Encoder
	e.Bytes(m.Secret)
	e.Uint(m.Number)
	e.Uint(m.Port)
	e.Bytes(m.Lines)
	if m.Number == 0 {
		e.Bool(m.Denial.InMulti)
		for _, arg := range m.Denial.Args {
			e.Bytes(arg)
		}
	}
	return e.Buf
}

// DecodeReport decodes the message of REPORT. It ignores the arguments of a denial after the first maxArgs.
func DecodeReport(message []byte, maxArgs int) (Report, error) {
	d := wire.Decoder{Buf: message}
	m := Report{Secret: d.Bytes(), Number: d.Uint(), Port: d.Uint(), Lines: d.Bytes()}
	if m.Number != 0 {
		return m, d.Err
	}
	m.Denial.InMulti = d.Bool()
	for d.Left() > 0 && len(m.Denial.Args) < maxArgs {
		m.Denial.Args = append(m.Denial.Args, d.Bytes())
	}
	if len(m.Denial.Args) == 0 {
		d.Fail()
	}
	return m, d.Err
}
