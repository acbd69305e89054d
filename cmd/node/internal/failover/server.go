package failover

import (
	"holdfast/internal/drill"
	"holdfast/internal/infotext"
)

// server is one endpoint that speaks the Redis protocol: a node, an agent or a Redis server.
type server struct {
	addr   string
	id     string // Holdfast node id; "" for an agent or for a server that is not Holdfast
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

// info returns the fields of a section of INFO. The map is empty if the server is unreachable or refuses the command.
func (s server) info(section string) map[string]string {
	reply, _ := s.do("INFO", section)
	return infoFields(reply)
}

func infoFields(reply any) map[string]string {
	text, _ := reply.(string)
	return infotext.Fields(text)
}
