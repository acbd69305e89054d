package transfer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/cmd/node/internal/flagvalue"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/cmd/node/internal/policylist"
	"holdfast/fsm"
	policy "holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/fsm/session/scan"
	"holdfast/internal/detect"
)

// Limits on a sample of keys, in addition to SampleOptions.Keys.
const (
	maxSampleBytes = 64 << 20
	maxScans       = 1000 // maximum number of SCAN calls per database
	scanCount      = 1000
	maxFields      = 128 // about how many fields of a hash the search for users reads
	sampleBatch    = 32  // number of keys read in one pipeline
)

// SampleOptions say which keys Sample reads.
type SampleOptions struct {
	From     string // URL of the server; if it names no database, the sample is spread over all databases
	TLS      *tls.Config
	Patience time.Duration // timeout for each reply; 0 means no limit
	Prefix   string
	Keys     int // maximum number of keys to sample
}

// Sampled is the result of Sample: the values read, and the server's session policies.
type Sampled struct {
	Samples []preset.Sample // the sampled strings and hashes
	Keys    int             // number of sampled keys, of all types
	Total   int             // number of keys in the sampled databases, or Keys if the server does not say
	Denied  int             // number of keys that the ACL did not allow to be read
	Partial bool            // a limit ended the sample before all keys were read

	// Policies lists the session policies in force. It is nil for a Redis server, or if the ACL hides the policies.
	Policies []policy.Policy
	Version  fsm.Version // cluster version; 0 for a Redis server, or if the ACL hides it

	accepted []policy.Policy
	stats    map[string]policylist.Stats
}

// Sample reads a sample of keys from a Holdfast node or a Redis server. It reads only the beginning of a long string
// (see scan.MaxValueBytes), and from a hash only the fields that presets and policies use. Errors never
// contain a key, because a key may be a session's cookie.
func Sample(o SampleOptions) (Sampled, error) { return SampleAndSearch(o, nil) }

// SampleAndSearch is like Sample, but also searches all other keys for the ids of some users. Those that hold one join the
// sample, and hashes are read with all fields.
func SampleAndSearch(o SampleOptions, users []string) (Sampled, error) {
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
	sampled, err := sampleOn(conn, u.DB, o, users)
	if err != nil {
		return Sampled{}, fmt.Errorf("sample %s: %w", u, err)
	}
	return sampled, nil
}

// SampleConn is like Sample, but reads up to the given number of keys from all databases over an existing connection,
// which must have database 0 selected.
func SampleConn(conn redis.Conn, keys int) (Sampled, error) {
	return sampleOn(conn, -1, SampleOptions{Keys: keys}, nil)
}

// sampleOn samples one database, or all if db is negative. The smallest databases go first, and leave the rest of their
// share to the larger ones.
func sampleOn(conn redis.Conn, db int, o SampleOptions, users []string) (Sampled, error) {
	s := sampler{conn: conn, prefix: o.Prefix, users: users, holders: map[holder]int{}}
	if err := s.readPolicies(); err != nil {
		return Sampled{}, err
	}
	s.fields = detect.Fields(policy.Compile(s.Policies))
	sizes, err := s.databases(db)
	if err != nil {
		return Sampled{}, err
	}
	for i, db := range slices.SortedFunc(maps.Keys(sizes), func(a, b int) int { return cmp.Or(sizes[a]-sizes[b], a-b) }) {
		if err := s.sample(db, max(0, o.Keys-s.Keys)/(len(sizes)-i)); err != nil {
			return Sampled{}, fmt.Errorf("database %d: %w", db, err)
		}
		s.Total += sizes[db]
	}
	s.Total = max(s.Total, s.Keys)
	return s.Sampled, nil
}

type sampler struct {
	Sampled
	detect.Walker
	conn    redis.Conn
	prefix  string
	users   []string // the ids to search for
	fields  []string
	db      int // database that conn has selected
	bytes   int
	holders map[holder]int // how many keys the search for users has found of each kind
}

// holder is a kind of key that holds a user's id.
type holder struct {
	detect.Holding
	keyLength int
}

var (
	databaseLine = regexp.MustCompile(`(?m)^db(\d+):keys=(\d+)`)
	globEscapes  = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)
)

// databases returns the number of keys in each database to sample: only the given one, unless that number is negative.
// Otherwise they are all databases that have keys, or database 0 if INFO is denied.
func (s *sampler) databases(named int) (map[int]int, error) {
	sizes := map[int]int{}
	info, err := redis.String(s.conn.Do("INFO", "keyspace"))
	if keycopy.IsDenied(err) {
		return map[int]int{max(0, named): 0}, nil
	}
	for _, line := range databaseLine.FindAllStringSubmatch(info, -1) {
		db, _ := strconv.Atoi(line[1])
		sizes[db], _ = strconv.Atoi(line[2])
	}
	if named >= 0 {
		return map[int]int{named: sizes[named]}, err
	}
	return sizes, err
}

// sample reads the first keys that SCAN finds under the prefix, up to a limit. SCAN orders keys by their hashes, so they are
// an arbitrary sample. A search for users goes on through all other keys.
func (s *sampler) sample(db, limit int) error {
	if db != s.db {
		if _, err := s.conn.Do("SELECT", db); err != nil {
			return err
		}
		s.db = db
	}
	searches, seen := len(s.users) > 0, map[string]bool{}
	for cursor, scans := "0", 1; ; scans++ {
		var found []string
		reply, err := redis.Values(s.conn.Do("SCAN", cursor, "MATCH", globEscapes.Replace(s.prefix)+"*", "COUNT", scanCount))
		if err == nil {
			_, err = redis.Scan(reply, &cursor, &found)
		}
		for found = slices.DeleteFunc(found, func(key string) bool { return seen[key] }); err == nil && len(found) > 0; {
			room := limit - len(seen)
			isFull := room <= 0 || s.bytes >= maxSampleBytes
			s.Partial = s.Partial || isFull
			if isFull && !searches {
				return nil
			}
			batch := found[:min(len(found), sampleBatch)]
			if !isFull {
				batch = batch[:min(len(batch), room)]
			}
			found = found[len(batch):]
			err = s.read(batch, isFull, seen)
		}
		if err != nil || cursor == "0" || scans == maxScans && !searches {
			s.Partial = s.Partial || cursor != "0"
			return err
		}
	}
}

// read adds keys to the sample, and to seen. If the sample is full, it adds only those that the search for users keeps.
func (s *sampler) read(keys []string, isFull bool, seen map[string]bool) error {
	for _, key := range keys {
		s.conn.Send("TYPE", key) // errors of Send are ignored, because they also make sampler.replies fail
	}
	types, err := s.replies()
	if err != nil {
		return err
	}
	var asked []string
	for i, key := range keys {
		if !isFull {
			s.Keys++
			seen[key] = true
		}
		switch {
		case types[i] == "string":
			// GETRANGE includes its end, so this reads one byte more than scan.MaxValueBytes, by which an overlong
			// value is recognized as unreadable.
			s.conn.Send("GETRANGE", key, 0, scan.MaxValueBytes)
		case types[i] == "hash" && len(s.users) > 0:
			s.conn.Send("HSCAN", key, 0, "COUNT", maxFields)
		case types[i] == "hash":
			s.conn.Send("HMGET", redis.Args{key}.AddFlat(s.fields)...)
		default:
			continue
		}
		s.conn.Send("TTL", key)
		asked = append(asked, key)
	}
	replies, err := s.replies()
	for i := 0; i+1 < len(replies); i += 2 {
		sample, size, ok := s.sampleOf(asked[i/2], replies[i])
		ttl, _ := replies[i+1].(int64)
		sample.Expires = ttl > 0
		if ok && (!isFull || s.keeps(sample)) {
			s.Samples = append(s.Samples, sample)
			s.bytes += size
			seen[sample.Key] = true
		}
	}
	return err
}

// keeps reports whether a key beyond the sample joins it. Just enough keys with a named id at one path do, to show that they
// cannot all be one person's.
func (s *sampler) keeps(sample preset.Sample) (keeps bool) {
	for _, h := range s.Holdings([]preset.Sample{sample}, s.users) {
		kind := holder{h, len(sample.Key)}
		s.holders[kind]++
		keeps = keeps || s.holders[kind] <= detect.MaxDevices+1 && s.bytes < 2*maxSampleBytes
	}
	return keeps
}

// sampleOf converts the reply to GETRANGE, HMGET or HSCAN, and returns the bytes of its values.
func (s *sampler) sampleOf(key string, reply any) (_ preset.Sample, size int, ok bool) {
	if value, isString := reply.([]byte); isString {
		return preset.Sample{Key: key, Value: value, DB: s.db}, len(value), true
	}
	values, isHash := reply.([]any)
	names, fields := s.fields, map[string][]byte{}
	if isHash && len(s.users) > 0 && len(values) == 2 {
		pairs, _ := redis.ByteSlices(values[1], nil)
		names, values = nil, nil
		for i := 0; i+1 < len(pairs); i += 2 {
			names, values = append(names, string(pairs[i])), append(values, pairs[i+1])
		}
	}
	for i, value := range values[:min(len(values), len(names))] {
		if value, ok := value.([]byte); ok {
			fields[names[i]] = value
			size += len(value)
		}
	}
	return preset.Sample{Key: key, Fields: fields, DB: s.db}, size, isHash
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
			if !strings.Contains(string(refusal), "'ttl'") { // a survey can do without TTLs
				s.Denied++
			}
		default:
			return nil, errors.New("reading a key was answered with " + code)
		}
	}
	return replies, err
}
