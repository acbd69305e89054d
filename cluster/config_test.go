package cluster

import (
	"context"
	"strings"
	"testing"
)

func TestScaleNeedsOrchestrator(t *testing.T) {
	config := Config{Replicas: func(context.Context) (int, error) { return 7, nil }}
	if !config.scale("my-db-1").Excludes(3, "my-db-3") {
		t.Error("three replicas have room for a fourth node")
	}
	config.Replicas = nil
	if config.scale("my-db-1").Excludes(3, "my-db-3") {
		t.Error("a node without an orchestrator excludes another")
	}
}

func TestValidateNamesTheField(t *testing.T) {
	for _, test := range []struct {
		change func(*Config)
		want   string // the beginning of the error; "" for none
	}{
		{func(c *Config) {}, ""},
		{func(c *Config) { c.MaxHandshakes = 0 }, ""},
		{func(c *Config) { c.MaxHandshakes = -1 }, "max-handshakes -1"},
		{func(c *Config) { c.Memory.Bytes = -1 }, "memory -1"},
		{func(c *Config) { c.Bus, c.Join, c.Advertise = "a", []string{"b"}, "c" }, `bus "a"`},
		{func(c *Config) { c.Join = []string{"a:1", ""} }, `join ""`},
		{func(c *Config) { c.Announce = "a" }, `announce "a"`},
	} {
		config := DefaultConfig()
		config.Dir, config.Bus = "data", ":17000"
		test.change(&config)
		got := ""
		if err := config.Validate(); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
