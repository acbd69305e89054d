package console

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"holdfast/fsm/session"
	"holdfast/fsm/session/preset"
	"holdfast/internal/keytext"
)

// Limits of a key search. One page of results ends after pageKeys matches or maxScans short SCANs, with pauses between
// them so that other clients are served.
const (
	pageKeys     = 50
	maxScans     = 100
	maxScanCount = 500
	scanPause    = time.Millisecond
	maxNameBytes = 1024     // how much of a name is listed
	maxRefBytes  = 64 << 10 // keys with longer names are listed, but their values cannot be opened
)

// key is one row in the results of a key search.
type key struct {
	Name   string `json:"name"`
	Masked bool   `json:"masked"`
	Ref    string `json:"ref"`
	Type   string `json:"type"`  // the Redis type; "" if the user may not read the key
	Bytes  *int64 `json:"bytes"` // the reply to MEMORY USAGE; nil if the user may not read the key
	TTL    *int64 `json:"ttl"`   // remaining lifetime in milliseconds; -1 if the key does not expire
	Exact  exact  `json:"exact,omitempty"`
}

func searchKeys(r *request) (any, error) {
	cursor, pattern := cmp.Or(r.Form.Get("cursor"), "0"), cmp.Or(r.Form.Get("pattern"), "*")
	var names []string
	count := pageKeys
	for range maxScans {
		var found []string
		reply, err := redis.Values(r.do("SCAN", cursor, "MATCH", pattern, "COUNT", count))
		if err == nil {
			_, err = redis.Scan(reply, &cursor, &found)
		}
		if err != nil {
			return nil, err
		}
		names = append(names, found...)
		if cursor == "0" || len(names) >= pageKeys {
			break
		}
		count = min(2*count, maxScanCount)
		time.Sleep(scanPause)
	}
	keys, err := r.describeKeys(names)
	keys = slices.DeleteFunc(keys, func(k key) bool { return k.Type == "none" })
	return object{"keys": keys, "cursor": cursor, "confined": r.isConfined()}, err
}

func (r *request) describeKeys(names []string) ([]key, error) {
	conn, err := r.connect()
	if err != nil {
		return nil, err
	}
	keys := []key{}
	for batch := range slices.Chunk(names, pageKeys) {
		for _, name := range batch { // errors of Send are ignored, because the Do below returns them too
			conn.Send("TYPE", name)
			conn.Send("MEMORY", "USAGE", name)
			conn.Send("PTTL", name)
			conn.Send("POLICY", "TEST", name)
		}
		replies, err := redis.Values(conn.Do(""))
		if err != nil {
			return nil, err
		}
		for i, name := range batch {
			own := replies[4*i:]
			if refusal, ok := own[0].(redis.Error); ok && !strings.HasPrefix(refusal.Error(), "NOPERM ") {
				return nil, refusal
			}
			k := key{Type: asString(own[0]), Bytes: asInt(own[1]), TTL: asInt(own[2]), Ref: r.console.seal(name)}
			k.Name, k.Masked = mask(name, own[3])
			if !k.Masked {
				k.Exact = k.Exact.with("name", clip(name, maxNameBytes), k.Name)
			}
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// mask returns a key's name for display. In a session's key it replaces the id, which is often the session cookie, by
// the session's handle, a hash that is safe to show. policies is the reply to POLICY TEST for the key. A key counts as
// a session if it has a session policy or a known framework's prefix, or if the user may not run POLICY TEST.
func mask(name string, policies any) (shown string, masked bool) {
	all, known := policies.([]any)
	prefix := ""
	under := func(p string) {
		masked = true
		if len(p) > len(prefix) {
			prefix = p
		}
	}
	for _, reply := range all {
		if p, _ := redis.Strings(reply, nil); len(p) == 3 && session.IsKind(p[1]) {
			under(p[0])
		}
	}
	for _, p := range preset.All() {
		for _, start := range []string{p.Prefix, p.OtherPrefix} {
			if start != "" && strings.HasPrefix(name, start) {
				under(start)
			}
		}
	}
	if known && !masked {
		return printable(clip(name, maxNameBytes)), false
	}
	return keytext.Under(printable(prefix), name), true
}

func newSealer() cipher.AEAD {
	secret := make([]byte, 32)
	rand.Read(secret)
	block, _ := aes.NewCipher(secret) // cannot fail: 32 bytes is a valid key size
	sealer, _ := cipher.NewGCMWithRandomNonce(block)
	return sealer
}

// seal encrypts a key's name into an opaque reference, by which the web page can name a masked or binary key. The
// reference grants no permissions. It is "" for a name above maxRefBytes.
func (c *Console) seal(name string) string {
	if len(name) > maxRefBytes {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(c.refs.Seal(nil, nil, []byte(name), nil))
}

func (c *Console) unseal(ref string) (string, error) {
	name, err := base64.RawURLEncoding.DecodeString(ref)
	if err == nil {
		name, err = c.refs.Open(nil, nil, name, nil)
	}
	if err != nil {
		return "", badRequest("ref is not from a search at this node since its start: search again")
	}
	return string(name), nil
}

var errKeyIsGone = badRequest("the key does not exist any more")

func showValue(r *request) (any, error)   { return r.openKey(false) }
func revealValue(r *request) (any, error) { return r.openKey(true) }

func (r *request) openKey(reveal bool) (any, error) {
	name, err := r.console.unseal(r.Form.Get("ref"))
	if err != nil {
		return nil, err
	}
	r.audit = append(r.audit, slog.String("handle", session.HandleOf([]byte(name)).String()))
	keys, err := r.describeKeys([]string{name})
	if err != nil {
		return nil, err
	}
	k := keys[0]
	switch {
	case k.Type == "":
		return nil, redis.Error("NOPERM this user may not read the key")
	case k.Type == "none":
		return nil, errKeyIsGone
	case k.Masked && !reveal:
		return object{"key": k}, nil
	}
	k.Name, k.Masked = printable(name), false
	k.Exact = exact(nil).with("name", name, k.Name)
	value, partial, err := r.readValue(name, k.Type)
	return object{"key": k, "value": value, "partial": partial}, err
}

const slowEntries = 128

func slowLog(r *request) (any, error)       { return r.readSlowLog(false) }
func revealSlowLog(r *request) (any, error) { return r.readSlowLog(true) }

// readSlowLog returns the node's slow log. It omits the commands' arguments unless reveal is set, because they may
// contain session ids and data.
func (r *request) readSlowLog(reveal bool) (any, error) {
	all, err := redis.Values(r.do("SLOWLOG", "GET", slowEntries))
	entries := []object{}
	for _, reply := range all {
		var id, at, micros int64
		var args []string
		var client, name string
		fields, _ := reply.([]any)
		if _, err := redis.Scan(fields, &id, &at, &micros, &args, &client, &name); err != nil || len(args) == 0 {
			continue
		}
		for i := range args {
			args[i] = printable(args[i])
		}
		entry := object{"id": id, "at": at * 1000, "micros": micros, "command": strings.ToUpper(args[0]),
			"client": client, "name": printable(name)}
		if reveal {
			entry["args"] = args[1:]
		}
		entries = append(entries, entry)
	}
	threshold, _ := r.console.Server.Parameter("slowlog-log-slower-than")
	length, _ := r.console.Server.Parameter("slowlog-max-len")
	isOff := strings.HasPrefix(threshold, "-") || length == "0"
	return object{"entries": entries, "off": isOff, "more": len(all) == slowEntries}, err
}

func asString(reply any) string {
	text, _ := redis.String(reply, nil)
	return text
}

func asInt(reply any) *int64 {
	if n, ok := reply.(int64); ok {
		return &n
	}
	return nil
}
