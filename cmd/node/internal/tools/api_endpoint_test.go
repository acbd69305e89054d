package tools

import (
	"fmt"
	"strings"
	"testing"
)

func TestHTTPAddressIsNeverGuessed(t *testing.T) {
	for _, test := range []struct{ client, http, console, want string }{
		{"a:1", ":8", "https://proxy", "a:8"},
		{"a:2", "0.0.0.0:8", "", "a:8"},
		{"a:1", "admin.a:8", "", "admin.a:8"},
		{"a:3", ":8", "http://a:9", "http://a:9"},
		{"a:3", ":8", "", "is a forwarded port"},
		{"a:1", "127.0.0.1:8", "", "serves HTTP only to its own host"},
		{"a:1", "", "", "is an agent, or a node without"},
	} {
		info := serverInfo{fields: map[string]string{
			"holdfast_version": "1", "tcp_port": "1", "tls_port": "2", "http_address": test.http, "console_url": test.console}}
		if got := fmt.Sprint(info.httpAddress(test.client)); !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
