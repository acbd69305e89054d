package transfer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/typed"
	"holdfast/fsm"
	policy "holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/session/scan"
)

// Bounds on a sample, beside its number of keys.
const (
	maxSampleBytes = 64 << 20
	maxScans       = 1000 // for each database
	scanCount      = 1000
	sampleBatch    = 32 // keys in a pipeline
)

// SampleOptions say which keys Sample reads.
type SampleOptions struct {
	From     string // a URL; if it names no database, all share the sample
	TLS      *tls.Config
	Patience time.Duration // for each reply; 0 means no limit
	Prefix   string
	Keys     int // at most
}

// Sampled is what Sample has read.
type Sampled struct {
	Samples []preset.Sample // the strings and hashes
	others  []string        // the keys of other types
	Keys    int             // of all types
	Denied  int             // by the ACL
	Partial bool            // a bound has left keys out

	// Policies are those of sessions that are in force. They are nil at a Redis server, or if the ACL hides them.
	Policies []policy.Policy
	Touched  []string    // the prefixes that have the policy TOUCH
	Version  fsm.Version // of the cluster; 0 at a Redis server, or if the ACL hides it
}

// Sample reads some keys of a node or a Redis server: strings as far as a scanner would, and of hashes the fields that
// presets name. Its errors never contain a key, which may be a session's cookie.
func Sample(o SampleOptions) (Sampled, error) {
	u, err := typed.ParseURL(o.From)
	if err != nil {
		return Sampled{}, fmt.Errorf("--from is no URL: %w", err)
	}
	const noLimit = 365 * 24 * time.Hour // a Server takes 0 for its default
	server := keycopy.Server{URLs: []typed.URL{u}, TLS: o.TLS, Timeout: cmp.Or(o.Patience, noLimit)}
	conn, err := server.Connect(context.Background())
	if err != nil {
		return Sampled{}, err
	}
	defer conn.Close()
	conn.Do("CLIENT", "NO-TOUCH", "ON") // where it exists, a sampled session does not count as used
	sampled, err := sampleOn(conn, u.DB, o.Prefix, o.Keys)
	if err != nil {
		return Sampled{}, fmt.Errorf("sample %s: %w", u, err)
	}
	return sampled, nil
}

// SampleConn is Sample of all databases, on a connection that is in database 0.
func SampleConn(conn redis.Conn, keys int) (Sampled, error) { return sampleOn(conn, -1, "", keys) }

// sampleOn samples one database, or all if db is negative.
func sampleOn(conn redis.Conn, db int, prefix string, keys int) (Sampled, error) {
	s := sampler{conn: conn, fields: preset.Fields()}
	if err := s.readPolicies(); err != nil {
		return Sampled{}, err
	}
	databases, err := s.databases(db)
	if err != nil {
		return Sampled{}, err
	}
	for i, db := range databases {
		share := (keys - s.Keys) / (len(databases) - i)
		if err := s.sample(db, prefix, share); err != nil {
			return Sampled{}, fmt.Errorf("database %d: %w", db, err)
		}
	}
	return s.Sampled, nil
}

type sampler struct {
	Sampled
	conn   redis.Conn
	fields []string
	db     int // the selected one
	bytes  int
}

var (
	databaseLine = regexp.MustCompile(`(?m)^db(\d+):`)
	globEscapes  = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)
)

// databases returns the named one. If that is negative, it returns those that have keys, or database 0 if INFO is denied.
func (s *sampler) databases(named int) (all []int, err error) {
	if named >= 0 {
		return []int{named}, nil
	}
	info, err := redis.String(s.conn.Do("INFO", "keyspace"))
	if keycopy.IsDenied(err) {
		return []int{0}, nil
	}
	for _, line := range databaseLine.FindAllStringSubmatch(info, -1) {
		db, _ := strconv.Atoi(line[1])
		all = append(all, db)
	}
	return all, err
}

func (s *sampler) sample(db int, prefix string, limit int) error {
	if db != s.db {
		if _, err := s.conn.Do("SELECT", db); err != nil {
			return err
		}
		s.db = db
	}
	keys, err := s.scan(prefix, limit)
	for batch := range slices.Chunk(keys, sampleBatch) {
		s.Partial = s.Partial || s.bytes >= maxSampleBytes
		if err == nil && s.bytes < maxSampleBytes {
			err = s.read(batch)
		}
	}
	return err
}

// scan returns the first keys of a SCAN, whose order follows their hashes.
func (s *sampler) scan(prefix string, limit int) (keys []string, err error) {
	cursor, seen := "0", map[string]bool{}
	for range maxScans {
		var found []string
		reply, err := redis.Values(s.conn.Do("SCAN", cursor, "MATCH", globEscapes.Replace(prefix)+"*", "COUNT", scanCount))
		if err == nil {
			_, err = redis.Scan(reply, &cursor, &found)
		}
		if err != nil {
			return nil, err
		}
		for _, key := range found {
			if !seen[key] && len(keys) < limit {
				seen[key] = true
				keys = append(keys, key)
			}
		}
		if cursor == "0" || len(keys) == limit {
			break
		}
	}
	s.Partial = s.Partial || cursor != "0" || len(keys) == limit
	return keys, nil
}

func (s *sampler) read(keys []string) error {
	s.Keys += len(keys)
	for _, key := range keys {
		s.conn.Send("TYPE", key) // if this fails, so does replies
	}
	types, err := s.replies()
	if err != nil {
		return err
	}
	var asked []string
	for i, key := range keys {
		switch types[i] {
		case "string":
			s.conn.Send("GETRANGE", key, 0, scan.MaxValueBytes) // one byte too many marks a value as unreadable
		case "hash":
			s.conn.Send("HMGET", redis.Args{key}.AddFlat(s.fields)...)
		case "list", "set", "zset", "stream":
			s.others = append(s.others, key)
			continue
		default:
			continue
		}
		asked = append(asked, key)
	}
	values, err := s.replies()
	for i, value := range values {
		s.add(asked[i], value)
	}
	return err
}

func (s *sampler) add(key string, reply any) {
	switch reply := reply.(type) {
	case []byte:
		s.Samples = append(s.Samples, preset.Sample{Key: key, Value: reply, DB: s.db})
		s.bytes += len(reply)
	case []any:
		fields := map[string][]byte{}
		for i, value := range reply[:min(len(reply), len(s.fields))] {
			if value, ok := value.([]byte); ok {
				fields[s.fields[i]] = value
				s.bytes += len(value)
			}
		}
		s.Samples = append(s.Samples, preset.Sample{Key: key, Fields: fields, DB: s.db})
	}
}

// replies returns those of all commands that were sent. Of an error reply it reports only the code, since the rest may
// quote a key.
func (s *sampler) replies() ([]any, error) {
	reply, err := s.conn.Do("")
	replies, _ := reply.([]any)
	for _, reply := range replies {
		refusal, _ := reply.(redis.Error)
		switch code, _, _ := strings.Cut(string(refusal), " "); code {
		case "", "WRONGTYPE": // replaced since TYPE
		case "NOPERM":
			s.Denied++
		default:
			return nil, errors.New("reading a key was answered with " + code)
		}
	}
	return replies, err
}
