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

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/fsm"
	policy "holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/session/scan"
)

// Limits on a sample of keys, in addition to SampleOptions.Keys.
const (
	maxSampleBytes = 64 << 20
	maxScans       = 1000 // maximum number of SCAN calls per database
	scanCount      = 1000
	sampleBatch    = 32 // number of keys read in one pipeline
)

// SampleOptions say which keys Sample reads.
type SampleOptions struct {
	From     string // URL of the server; if it names no database, the sample is spread over all databases
	TLS      *tls.Config
	Patience time.Duration // timeout for each reply; 0 means no limit
	Prefix   string
	Keys     int // maximum number of keys to read
}

// Sampled is the result of Sample: the values read, and the server's session policies.
type Sampled struct {
	Samples []preset.Sample // the sampled strings and hashes
	others  []string        // names of the sampled keys that are neither strings nor hashes
	Keys    int             // number of sampled keys, of all types
	Denied  int             // number of keys that the ACL did not allow to be read
	Partial bool            // a limit ended the sample before all keys were read

	// Policies lists the session policies in force. It is nil for a Redis server, or if the ACL hides the policies.
	Policies []policy.Policy
	Touched  []string    // key prefixes that have a TOUCH policy
	Version  fsm.Version // cluster version; 0 for a Redis server, or if the ACL hides it
}

// Sample reads a sample of keys from a Holdfast node or a Redis server. It reads only the beginning of a long string
// (see scan.MaxValueBytes), and from a hash only the fields that session presets use (preset.Fields). Errors never
// contain a key, because a key may be a session's cookie.
func Sample(o SampleOptions) (Sampled, error) {
	u, err := flagvalue.ParseURL(o.From)
	if err != nil {
		return Sampled{}, fmt.Errorf("--from is no URL: %w", err)
	}
	const noLimit = 365 * 24 * time.Hour // stands for "no timeout", because keycopy.Server treats 0 as its default
	server := keycopy.Server{URLs: []flagvalue.URL{u}, TLS: o.TLS, Timeout: cmp.Or(o.Patience, noLimit)}
	conn, err := server.Connect(context.Background())
	if err != nil {
		return Sampled{}, err
	}
	defer conn.Close()
	conn.Do("CLIENT", "NO-TOUCH", "ON") // if supported, keeps sampling from counting as use of a session
	sampled, err := sampleOn(conn, u.DB, o.Prefix, o.Keys)
	if err != nil {
		return Sampled{}, fmt.Errorf("sample %s: %w", u, err)
	}
	return sampled, nil
}

// SampleConn is like Sample, but reads up to the given number of keys from all databases over an existing connection,
// which must have database 0 selected.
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
	db     int // database that conn has selected
	bytes  int
}

var (
	databaseLine = regexp.MustCompile(`(?m)^db(\d+):`)
	globEscapes  = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)
)

// databases returns the databases to sample: only the given one, unless that number is negative. Otherwise they are all
// databases that have keys, or database 0 if INFO is denied.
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

// scan returns the first keys that SCAN finds under a prefix, up to the given limit. SCAN orders keys by their hashes,
// so these keys are an arbitrary sample.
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
		s.conn.Send("TYPE", key) // errors of Send are ignored, because they also make sampler.replies fail
	}
	types, err := s.replies()
	if err != nil {
		return err
	}
	var asked []string
	for i, key := range keys {
		switch types[i] {
		case "string":
			// GETRANGE includes its end, so this reads one byte more than scan.MaxValueBytes, by which an overlong
			// value is recognized as unreadable.
			s.conn.Send("GETRANGE", key, 0, scan.MaxValueBytes)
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

// replies flushes the pipeline and returns the replies to all commands sent. For an unexpected error reply it reports
// only the error code, because the rest of the text may quote a key.
func (s *sampler) replies() ([]any, error) {
	reply, err := s.conn.Do("")
	replies, _ := reply.([]any)
	for _, reply := range replies {
		refusal, _ := reply.(redis.Error)
		switch code, _, _ := strings.Cut(string(refusal), " "); code {
		case "", "WRONGTYPE": // no error, or the key was replaced after its TYPE was read
		case "NOPERM":
			s.Denied++
		default:
			return nil, errors.New("reading a key was answered with " + code)
		}
	}
	return replies, err
}
