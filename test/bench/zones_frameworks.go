package main

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// zoneLoad is what the applications of all zones send.
type zoneLoad struct {
	title       string
	rate        float64 // requests per second in each zone
	lone        bool    // one request at a time in the whole cluster, in place of a rate
	multiplexed bool    // all requests of a zone share one connection
	php         bool    // each request opens a connection, and locks its session
	hash        bool    // sessions are hashes
	request     func(webSession) []exchange
}

var zoneLoads = map[string]zoneLoad{
	"django":  {title: "Django: a read", rate: 100, request: django},
	"express": {title: "Express with a pool", rate: 100, request: express},
	"laravel": {title: "Laravel", rate: 100, request: laravel},
	"spring":  {title: "Spring", rate: 50, hash: true, request: spring},
	"write":   {title: "A write among writes", rate: 200, request: saveOnly},
	"lone":    {title: "A lone write", lone: true, request: saveOnly},
	"reads":   {title: "Reads on one connection", rate: 200, multiplexed: true, request: django},

	"phpredis-30":  {title: "PHP with phpredis's handler, 30/s", rate: 30, php: true, request: phpredis},
	"phpredis-100": {title: "PHP with phpredis's handler, 100/s", rate: 100, php: true, request: phpredis},
	"php-30":       {title: "PHP with the recipe, 30/s", rate: 30, php: true, request: phpHandler},
	"php-100":      {title: "PHP with the recipe, 100/s", rate: 100, php: true, request: phpHandler},

	"multiplexed-100":  multiplexedExpress(100),
	"multiplexed-200":  multiplexedExpress(200),
	"multiplexed-400":  multiplexedExpress(400),
	"multiplexed-2000": multiplexedExpress(2000),
}

// multiplexedExpress is the load of the deployment guide's recipe, which the tables of zones_express.go show.
func multiplexedExpress(rate float64) zoneLoad {
	return zoneLoad{title: fmt.Sprintf("Express on one connection, %.0f/s", rate), rate: rate, multiplexed: true, request: express}
}

func isMultiplexedExpress(load string) bool { return strings.HasPrefix(load, "multiplexed-") }

// sessionTTL is so long that the slack of TOUCH 5% outlasts a run.
const sessionTTL = 24 * time.Hour

var ttlSeconds = strconv.Itoa(int(sessionTTL.Seconds()))

// webSession is the session of a request.
type webSession struct {
	key     string
	now     time.Time
	changed bool // Express saves it in place of the touch
}

// value returns valueBytes of JSON that begin with the key, and differ from request to request.
func (s webSession) value() string {
	const end = `"}`
	fields := fmt.Sprintf(`%s"at":%d,"token":%q,"padding":"`, s.head(), s.now.UnixMilli(), rand.Text())
	return fields + keyValue[len(fields)+len(end):] + end
}

func (s webSession) head() string { return `{"id":"` + s.key + `",` }

func (s webSession) isValue(reply any) bool {
	text, _ := reply.(string)
	return len(text) == valueBytes && strings.HasPrefix(text, s.head())
}

// exchange is a command of a request, which waits for the reply before it sends the next.
type exchange struct {
	args   []string
	writes bool
	valid  func(reply any) bool

	pipelined bool // the next command does not wait, but is sent with this one
}

func isOK(reply any) bool  { return reply == "OK" }
func isOne(reply any) bool { return reply == int64(1) }

func (s webSession) get() exchange { return exchange{args: []string{"GET", s.key}, valid: s.isValue} }
func (s webSession) set() exchange {
	return exchange{args: []string{"SETEX", s.key, ttlSeconds, s.value()}, writes: true, valid: isOK}
}
func (s webSession) expire() exchange {
	return exchange{args: []string{"EXPIRE", s.key, ttlSeconds}, writes: true, valid: isOne}
}

func django(s webSession) []exchange   { return []exchange{s.get()} }
func laravel(s webSession) []exchange  { return []exchange{s.get(), s.set()} }
func saveOnly(s webSession) []exchange { return []exchange{s.set()} }

func express(s webSession) []exchange {
	if s.changed {
		save := exchange{args: []string{"SET", s.key, s.value(), "EX", ttlSeconds}, writes: true, valid: isOK}
		return []exchange{s.get(), save}
	}
	return []exchange{s.get(), s.expire()}
}

// spring is the least that Spring Session sends. It stores the time of every access.
func spring(s webSession) []exchange {
	return []exchange{
		{args: []string{"HGETALL", s.key}, valid: s.isHash},
		{args: []string{"EXISTS", s.key}, valid: isOne},
		{args: []string{"HMSET", s.key, "lastAccessedTime", millis(s.now)}, writes: true, valid: isOK},
		{args: []string{"PEXPIREAT", s.key, millis(s.now.Add(sessionTTL))}, writes: true, valid: isOne},
	}
}

func millis(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

const springAttribute = "sessionAttr:SPRING_SECURITY_CONTEXT"

// createHash returns the command that stores a session of Spring.
func (s webSession) createHash() []string {
	return []string{"HSET", s.key, "creationTime", millis(s.now), "lastAccessedTime", millis(s.now), "maxInactiveInterval", ttlSeconds, springAttribute, s.value()}
}

func (s webSession) isHash(reply any) bool {
	pairs, _ := reply.([]any)
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i] == springAttribute {
			return len(pairs) == 8 && s.isValue(pairs[i+1])
		}
	}
	return false
}
