package failover

import (
	"holdfast/internal/drill"
	"holdfast/internal/infotext"
)

// server is an address that speaks the Redis protocol.
type server struct {
	addr   string
	id     string // of the Holdfast node; "" for an agent or another store
	dialer drill.Dialer
}

// do runs one command on a new connection.
func (s server) do(args ...string) (any, error) {
	conn, err := s.dialer.Dial(s.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Do(args...)
}

// info returns the fields of a section of INFO, or none if the server does not tell.
func (s server) info(section string) map[string]string {
	reply, _ := s.do("INFO", section)
	return infoFields(reply)
}

func infoFields(reply any) map[string]string {
	text, _ := reply.(string)
	return infotext.Fields(text)
}
