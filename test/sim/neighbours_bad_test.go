package sim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// neighbour is a kind of badly behaved client. Several of them act again and again, each time on a new connection.
type neighbour struct {
	count int
	pause time.Duration
	act   func(s *street, dice *rand.Rand)
}

var neighbours = map[string]neighbour{
	"outdated password": {20, 100 * time.Millisecond, func(s *street, _ *rand.Rand) { s.refused("AUTH", "shop", "outdated") }},
	"guesser": {10, 20 * time.Millisecond, func(s *street, dice *rand.Rand) {
		s.refused("AUTH", "victim", strconv.Itoa(dice.Int()))
	}},
	"huge password": {1, 200 * time.Millisecond, func(s *street, dice *rand.Rand) {
		s.refused("AUTH", "shop", strings.Repeat("x", 16_000+4_000*dice.IntN(3)))
	}},
	"login per request": {4, 20 * time.Millisecond, func(s *street, _ *rand.Rand) { s.page() }},
	"any password": {2, 20 * time.Millisecond, func(s *street, dice *rand.Rand) {
		s.briefly(time.Second, []string{"AUTH", "guest", strconv.Itoa(dice.Int())}, []string{"GET", "k"})
	}},
	"oversized command": {1, 300 * time.Millisecond, (*street).oversized},
	"huge message": {1, 300 * time.Millisecond, func(s *street, _ *rand.Rand) {
		subscriber := s.asShop()
		defer subscriber.close()
		subscriber.send("SUBSCRIBE", "reports").within(time.Second)
		s.briefly(time.Second, []string{"PUBLISH", "reports", strings.Repeat("x", 3*nodePubSubBytes/2)})
		subscriber.within(100 * time.Millisecond)
	}},
	"withdrawn channel": {1, 300 * time.Millisecond, func(s *street, _ *rand.Rand) {
		before, after := s.asShop(), s.asShop()
		defer before.close()
		defer after.close()
		before.send("SUBSCRIBE", "admin").within(time.Second)
		s.briefly(time.Second, []string{"ACL", "SETUSER", "shop", "resetchannels", "&chat", "&reports", "&room:*"})
		after.send("SUBSCRIBE", "admin").within(time.Second)
		s.briefly(time.Second, []string{"ACL", "SETUSER", "shop", "&admin"})
	}},
	"many channels": {1, time.Second, func(s *street, _ *rand.Rand) {
		c, command := s.asShop(), []string{"SUBSCRIBE"}
		defer c.close()
		for i := range 600 {
			command = append(command, fmt.Sprint("room:", i))
		}
		c.send(command...).within(time.Second)
	}},
	"leaver": {4, 200 * time.Millisecond, (*street).leave},
}

// briefly sends commands as the agent's own user, and waits a while for each reply. It returns the last.
func (s *street) briefly(timeout time.Duration, commands ...[]string) (reply string, err error) {
	c := s.dial(s.agent.ip)
	defer c.close()
	for _, words := range commands {
		reply, err = c.send(words...).within(timeout)
	}
	return reply, err
}

// asShop logs in without checking the outcome.
func (s *street) asShop() *respClient {
	c := s.dial(s.agent.ip)
	c.send("AUTH", "shop", *s.password.Load()).within(time.Second)
	return c
}

func (s *street) refused(words ...string) {
	if _, err := s.briefly(time.Second, words); err == nil {
		s.fail(kindIsolation, "%.60q has succeeded", words)
	}
}

// page is a request to a PHP application. It behaves well, but leaves nothing behind only if the agent does.
func (s *street) page() {
	c := s.dial(s.agent.ip)
	defer c.close()
	if s.now.Load().noLogins {
		c.do("AUTH", "shop", *s.password.Load())
		return
	}
	s.want(c, "OK", "AUTH", "shop", *s.password.Load())
	s.want(c, "", "GET", "session")
}

// oversized sends what no node would take. It must not run, and must not be tried for long.
func (s *street) oversized(dice *rand.Rand) {
	long, piece := strings.Repeat("x", nodeBulkBytes+1), strings.Repeat("x", nodeBulkBytes-1)
	commands := [][]string{{"SET", "big", long}, {"RPUSH", "big", piece, piece, piece}, {"MGET", piece, piece, piece}, {"PUBLISH", "big", long + long}}
	words := commands[dice.IntN(len(commands))]
	begun := time.Now()
	_, err := s.briefly(2*deadline, words)
	if err == nil || time.Since(begun) > time.Second && !s.now.Load().fault {
		s.fail(kindLimits, "%s with too many bytes got %v after %v", words[0], err, time.Since(begun))
	}
}

// leave goes away in the middle of a command.
func (s *street) leave(dice *rand.Rand) {
	commands := []string{"WAIT 5 0", "WAITAOF 0 5 0", "BLPOP nothing 0", "XREAD BLOCK 0 STREAMS nothing $", "SUBSCRIBE reports", "WATCH k",
		"MULTI", "GET k", "INCR k", "PUBLISH reports x", "CLIENT TRACKING ON", "INFO", "AUTH shop wrong", ""}
	c := s.asShop()
	defer c.close()
	if words := strings.Fields(commands[dice.IntN(len(commands))]); len(words) > 0 {
		c.send(words...)
	} else {
		c.nc.Write([]byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100\r\nhalf"))
	}
	time.Sleep(upTo(dice, 50*time.Millisecond))
}
