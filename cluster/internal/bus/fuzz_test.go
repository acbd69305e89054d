package bus

import (
	"bufio"
	"bytes"
	"net"
	"testing"

	"holdfast/cluster/internal/rpc"
	"holdfast/test/kit/fuzztest"
)

func FuzzHello(f *testing.F) {
	f.Add(Hello{NodeID: "n1", ClusterID: "c", Boot: 1 << 63, Bus: "127.0.0.1:17001", Client: ":7001", Leader: "n2", To: "n3", Refusal: "no"}.Encode())
	f.Add(Hello{}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			h, err := DecodeHello(data)
			if err != nil {
				return
			}
			if again, err := DecodeHello(h.Encode()); err != nil || again != h {
				t.Errorf("%+v, encoded and decoded %+v, %v", h, again, err)
			}
		})
	})
}

// Anybody who finds the port can send the first bytes of a connection.
func FuzzHandshake(f *testing.F) {
	var whole bytes.Buffer
	WriteHello(pipe{out: &whole}, LinkConn, Hello{NodeID: "n1", Boot: 5})
	f.Add(whole.Bytes())
	f.Add([]byte(preamble + "L\xff\xff\xff\xff"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			conn := pipe{in: bytes.NewReader(data)}
			if _, err := readPreamble(conn); err == nil {
				ReadHello(conn)
			}
		})
	})
}

// pipe is a connection with only what a handshake needs.
type pipe struct {
	net.Conn
	in  *bytes.Reader
	out *bytes.Buffer
}

func (p pipe) Read(b []byte) (int, error)  { return p.in.Read(b) }
func (p pipe) Write(b []byte) (int, error) { return p.out.Write(b) }

func FuzzFrame(f *testing.F) {
	f.Add(AppendFrame(AppendFrame(nil, rpc.Term, 1, nil), rpc.Read, 1<<40, []byte("payload")))
	f.Add([]byte("\x3f\xff\xff\xff\x01\x00\x00\x00\x00\x00\x00\x00\x01x"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > fuzztest.MaxBytes {
			return
		}
		fuzztest.Bounded(t, data, func() {
			r := bufio.NewReader(bytes.NewReader(data))
			for rest := data; ; {
				kind, id, payload, err := ReadFrame(r, nil, maxResponseBytes)
				if err != nil {
					return
				}
				again := AppendFrame(nil, kind, id, payload)
				if !bytes.HasPrefix(rest, again) {
					t.Errorf("%q is read from %q", again, rest)
				}
				rest = rest[len(again):]
			}
		})
	})
}
