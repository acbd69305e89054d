package drill

import (
	"cmp"
	"fmt"
	"slices"
)

// Verify reads the clients' keys at addr, compares them with the acknowledged writes, and returns all findings. Stop
// the clients first.
func (l *Load) Verify(addr string) (Findings, error) {
	conn, err := l.options.Dial(addr)
	if err != nil {
		return Findings{}, err
	}
	defer conn.Close()
	for _, c := range l.clients {
		if err := c.verify(conn); err != nil {
			return Findings{}, fmt.Errorf("verify client %s: %w", c.name, err)
		}
	}
	if l.deliveries != nil {
		if err := l.deliveries.verifyJobs(conn); err != nil {
			return Findings{}, fmt.Errorf("verify the jobs: %w", err)
		}
	}
	return l.Findings(), nil
}

func (c *client) verify(conn Conn) error {
	replies, err := readAll(conn, []string{"GET", c.counter()}, []string{"GET", c.key("register")})
	if err != nil {
		return err
	}
	count, register := integer(replies[0]), integer(replies[1])
	least := c.counted.Load()
	if count < least {
		c.load.note(func(f *Findings) { f.Lost += int(least - count) }, "at the end count:%s is %d, but %d had been acknowledged", c.name, count, least)
	}
	if count > least+c.unknown {
		c.duplicated(c.surplus+count-least-c.unknown, "at the end count:%s is %d after %d and %d without an answer", c.name, count, least, c.unknown)
	}
	if register != c.register && !slices.Contains(c.maybe, register) {
		c.load.note(func(f *Findings) { f.Lost++ }, "at the end register:%s is %d, but was set to %d", c.name, register, c.register)
	}
	for rounds := range slices.Chunk(c.leftBehind, 500) {
		if err := c.verifyLeft(conn, rounds); err != nil {
			return err
		}
	}
	return nil
}

// verifyLeft checks the value and the TTL of the keys that the client wrote in the given rounds and has not read since.
func (c *client) verifyLeft(conn Conn, rounds []int64) error {
	commands := make([][]string, 0, 2*len(rounds))
	for _, round := range rounds {
		commands = append(commands, []string{"GET", c.left(round)})
	}
	if !c.load.options.NoDeadlines {
		for _, round := range rounds {
			commands = append(commands, []string{"TTL", c.left(round)})
		}
	}
	replies, err := readAll(conn, commands...)
	if err != nil {
		return err
	}
	for i, round := range rounds {
		kept := integer(replies[i]) == round
		if len(replies) > len(rounds) {
			ttl, _ := replies[len(rounds)+i].(int64)
			// Check the TTL's upper bound only if Options.TTL is unset. That option is for deployed stores, whose touch
			// policy may lengthen TTLs.
			kept = kept && ttl > 0 && (ttl <= int64(leftFor.Seconds()) || c.load.options.TTL > 0)
		}
		if !kept {
			c.load.note(func(f *Findings) { f.Lost++ }, "at the end %s is %v", c.left(round), replies[i])
		}
	}
	return nil
}

// readAll is like pipeline, but returns an error reply as an error, so that the final check cannot mistake it for a
// missing key.
func readAll(conn Conn, commands ...[]string) ([]any, error) {
	replies, err := pipeline(conn, commands...)
	return replies, cmp.Or(err, firstError(replies))
}
