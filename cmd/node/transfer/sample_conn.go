package transfer

import (
	"github.com/gomodule/redigo/redis"

	"holdfast/fsm/session/preset"
)

// SampleConn is Sample of all databases, on a connection that is in database 0.
func SampleConn(conn redis.Conn, keys int) (Sampled, error) {
	s := sampler{conn: conn}
	for _, p := range preset.All() {
		if p.Field != "" {
			s.fields = append(s.fields, p.Field, p.EndedField)
		}
	}
	s.readPolicies()
	databases := s.databases()
	for i, db := range databases {
		if err := s.sample(db, "", (keys-s.Keys)/(len(databases)-i)); err != nil {
			return Sampled{}, err
		}
	}
	return s.Sampled, nil
}
