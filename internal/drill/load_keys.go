package drill

import (
	"cmp"
	"fmt"
	"strconv"
	"time"
)

func (c *client) key(kind string) string { return c.load.options.Prefix + kind + ":" + c.name }

func (c *client) counter() string { return c.key("count") }

// left returns the name of the key that the client writes in the given round, and does not check until the load has
// ended.
func (c *client) left(round int64) string { return fmt.Sprintf("%s:%d", c.key("left"), round) }

func (c *client) mayLeave(round int64) bool {
	return c.load.options.TTL == 0 || round <= maxLeft*leaveEvery
}

func (o Options) leftTTL() time.Duration {
	if o.NoDeadlines {
		return 0
	}
	return cmp.Or(o.TTL, leftFor)
}

// setCommand returns a SET of key to value with the given TTL, or without a TTL if ttl is 0.
func setCommand(key string, value int64, ttl time.Duration) []string {
	args := []string{"SET", key, strconv.FormatInt(value, 10)}
	if ttl > 0 {
		args = append(args, "EX", seconds(ttl))
	}
	return args
}

func seconds(d time.Duration) string { return strconv.Itoa(int(d.Seconds())) }
