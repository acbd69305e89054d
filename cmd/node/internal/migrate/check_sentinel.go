package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cluster/respconn"
	"holdfast/cmd/node/internal/keycopy"
	"holdfast/resp"
)

// helloTimeout is how long to wait for a Sentinel's hello message. It exceeds the two seconds between such messages.
const helloTimeout = 2500 * time.Millisecond

// discoverMasterName returns the name under which Sentinels monitor the source, or "" if it cannot find out. It reads
// the name from the hello messages that the Sentinels publish at the source.
func (m *Migrator) discoverMasterName(ctx context.Context) string {
	c, err := m.Source.dial(ctx, 2)
	if err != nil {
		return ""
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if _, err := c.do(ctx, "SUBSCRIBE", "__sentinel__:hello"); err != nil {
		return ""
	}
	reply, _ := c.result()
	message := elementsOf(reply)
	if len(message) != 3 {
		return ""
	}
	// The fields are the Sentinel's ip, port, run id and epoch, and then the master's name, ip, port and epoch.
	hello := strings.Split(respconn.Text(message[2]), ",")
	if len(hello) != 8 || !masterName.MatchString(hello[4]) {
		return ""
	}
	return hello[4]
}

// adviseOnName returns a note that tells the operator how to make the cluster answer Sentinel clients that ask for the
// given master name. It returns no note if the cluster already answers them.
func (m *Migrator) adviseOnName(ctx context.Context, name string) (notes []string, err error) {
	known, err := settingOf(m.atCluster(ctx, "CONFIG", "GET", resp.SentinelNames))
	if err != nil && !keycopy.IsDenied(err) && !errors.Is(err, errNoSetting) {
		return nil, err
	}
	names := strings.FieldsFunc(known, func(r rune) bool { return r == ',' })
	if name == "mymaster" || slices.Contains(names, name) {
		return nil, nil
	}
	note := fmt.Sprintf("Sentinel clients ask for the master %s. So that the cluster answers them, start its nodes with --%s %[1]s, "+
		"or run CONFIG SET %[2]s %s", name, resp.SentinelNames, strings.Join(append(names, name), ","))
	if err != nil {
		note += ", adding the names that it has already"
	}
	return []string{note + "."}, nil
}
