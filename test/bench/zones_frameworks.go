package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/test/internal/sessions"
)

// zoneLoad is what the applications of all zones send.
type zoneLoad struct {
	title       string
	rate        float64 // requests per second in each zone
	lone        bool    // one request at a time in the whole cluster, in place of a rate
	multiplexed bool    // all requests of a zone share one connection
	php         bool    // each request opens a connection, and locks its session
	kind        sessions.Kind
	request     func(webSession) []exchange
}

var zoneLoads = map[string]zoneLoad{
	"django":  {title: "Django: a read", rate: 100, kind: sessions.Django, request: django},
	"express": {title: "Express with a pool", rate: 100, kind: sessions.Express, request: express},
	"laravel": {title: "Laravel", rate: 100, kind: sessions.Laravel, request: laravel},
	"spring":  {title: "Spring", rate: 50, kind: sessions.Spring, request: spring},
	"write":   {title: "A write among writes", rate: 200, kind: sessions.Laravel, request: saveOnly},
	"lone":    {title: "A lone write", lone: true, kind: sessions.Laravel, request: saveOnly},
	"reads":   {title: "Reads on one connection", rate: 200, multiplexed: true, kind: sessions.Django, request: django},

	"phpredis-30":  {title: "PHP with phpredis's handler, 30/s", rate: 30, php: true, kind: sessions.PHP, request: phpredis},
	"phpredis-100": {title: "PHP with phpredis's handler, 100/s", rate: 100, php: true, kind: sessions.PHP, request: phpredis},
	"php-30":       {title: "PHP with the recipe, 30/s", rate: 30, php: true, kind: sessions.PHP, request: phpHandler},
	"php-100":      {title: "PHP with the recipe, 100/s", rate: 100, php: true, kind: sessions.PHP, request: phpHandler},

	"multiplexed-100":  multiplexedExpress(100),
	"multiplexed-200":  multiplexedExpress(200),
	"multiplexed-400":  multiplexedExpress(400),
	"multiplexed-2000": multiplexedExpress(2000),
}

// multiplexedExpress is the load of the deployment guide's recipe, which the tables of zones_express.go show.
func multiplexedExpress(rate float64) zoneLoad {
	return zoneLoad{title: fmt.Sprintf("Express on one connection, %.0f/s", rate), rate: rate, multiplexed: true, kind: sessions.Express, request: express}
}

func isMultiplexedExpress(load string) bool { return strings.HasPrefix(load, "multiplexed-") }

// webSession is the session of a request.
type webSession struct {
	kind    sessions.Kind
	key     string
	number  int
	changed bool // Express saves it in place of the touch
}

func (s site) session(number int) webSession {
	return webSession{kind: s.kind, key: s.key(number), number: number}
}

// value returns a new version of the session.
func (s webSession) value() string { return s.kind.Value(s.number, anyVersion()) }

// isValue reports whether a reply is a string that names the session's user.
func (s webSession) isValue(reply any) bool {
	text, _ := reply.(string)
	return strings.Contains(text, s.kind.User(s.number))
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
	access := s.kind.Save(s.number, anyVersion())[0]
	access[1] = s.key
	deadline := strconv.FormatInt(time.Now().Add(sessions.TTL).UnixMilli(), 10)
	return []exchange{
		{args: []string{"HGETALL", s.key}, valid: s.isHash},
		{args: []string{"EXISTS", s.key}, valid: isOne},
		{args: access, writes: true, valid: isOK},
		{args: []string{"PEXPIREAT", s.key, deadline}, writes: true, valid: isOne},
	}
}

func (s webSession) isHash(reply any) bool {
	pairs, _ := reply.([]any)
	name := slices.Index(pairs, any("sessionAttr:SPRING_SECURITY_CONTEXT"))
	return name >= 0 && name+1 < len(pairs) && s.isValue(pairs[name+1])
}
