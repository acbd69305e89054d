package portkind

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"holdfast/test/kit/harness"
)

// answering returns a port that reads a request and sends a fixed reply. The tests of package main cover the ports of real nodes.
func answering(t *testing.T, reply string) Port {
	l, err := harness.Listen(func(c net.Conn) {
		c.Read(make([]byte, 4096))
		io.WriteString(c, reply)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return Port{Address: l.Addr().String(), Kind: Client}
}

func TestExplain(t *testing.T) {
	client, web := answering(t, "-NOAUTH\r\n"), answering(t, "HTTP/1.0 200 OK\r\n")
	mute, ssh := answering(t, ""), answering(t, "SSH-2.0\r\n")
	failure := errors.New("the failure")
	for name, test := range map[string]struct {
		failure error
		ports   []Port
		want    string
	}{
		"success":                       {nil, []Port{web}, "<nil>"},
		"a timeout":                     {context.DeadlineExceeded, []Port{web}, "deadline"},
		"the right port":                {failure, []Port{client}, "the failure"},
		"a wrong port beside the right": {failure, []Port{web, client}, "the failure"},
		"a port that tells nothing":     {failure, []Port{mute}, "the failure"},
		"a wrong port beside that":      {failure, []Port{mute, web}, web.Address + " is an HTTP port"},
		"another protocol":              {failure, []Port{ssh}, "speaks neither"},
	} {
		if got := fmt.Sprint(Explain(t.Context(), test.failure, test.ports...)); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
