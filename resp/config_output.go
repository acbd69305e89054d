package resp

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/fsm"
)

// outputLimit says when a client that reads too slowly is disconnected: at once when its queued output exceeds the hard
// limit, or when it has exceeded the soft limit for longer than the given number of seconds. Both limits are in bytes,
// and 0 turns a limit off.
type outputLimit struct{ hard, soft, seconds int64 }

// clientOutput has the output limits of each class of clients, in the order of clientClasses.
type clientOutput [3]outputLimit

// clientClasses are the classes in client-output-buffer-limit. Only the limits of "pubsub" have an effect: the replies
// of normal clients count against Config.BacklogBytes, and there are no replicas.
var clientClasses = []string{"normal", "slave", "pubsub"}

const pubsubClass = 2

// defaultOutput returns the limits before any CONFIG SET.
func (l *MemoryLimits) defaultOutput(softTime time.Duration) clientOutput {
	return clientOutput{pubsubClass: {l.PubSubHardBytes, l.PubSubSoftBytes, int64(softTime.Seconds())}}
}

func (o clientOutput) String() string {
	var words []string
	for i, l := range o {
		words = append(words, fmt.Sprintf("%s %d %d %d", clientClasses[i], l.hard, l.soft, l.seconds))
	}
	return strings.Join(words, " ")
}

// with returns the limits after applying a value of client-output-buffer-limit, such as "pubsub 32mb 8mb 60". Classes
// that the value does not name keep their limits.
func (o clientOutput) with(change string) (clientOutput, error) {
	words := strings.Fields(change)
	if len(words)%4 != 0 {
		return o, configError("Wrong number of arguments in buffer limit configuration.")
	}
	for ; len(words) > 0; words = words[4:] {
		class := strings.ToLower(words[0])
		if class == "replica" {
			class = "slave"
		}
		i := slices.Index(clientClasses, class)
		if i < 0 {
			return o, configError("Invalid client class specified in buffer limit configuration.")
		}
		hard, hardOK := memorySize(words[1])
		soft, softOK := memorySize(words[2])
		seconds, ok := fsm.ParseInt([]byte(words[3]))
		if !hardOK || !softOK || !ok || seconds < 0 {
			return o, configError("Error in hard, soft or soft_seconds setting in buffer limit configuration.")
		}
		o[i] = outputLimit{hard, soft, seconds}
	}
	return o, nil
}
