package tools

import (
	"testing"

	"github.com/alecthomas/kong"

	"holdfast/cmd/node/internal/cli"
)

// parse reads a command line as the binary does. The default command has the settings that a file may name.
func parse(t *testing.T, args ...string) (*Commands, *kong.Context, error) {
	var c struct {
		Serve struct{ ID, HTTP, Requirepass string } `cmd:"" default:"withargs"`
		Commands
	}
	ctx, err := cli.NewParser(&c).Parse(args)
	if err != nil {
		return nil, nil, err
	}
	readings, err := cli.Read(ctx, func(line string) { t.Error(line) })
	if err != nil {
		return nil, nil, err
	}
	return &c.Commands, ctx, readings.Apply()
}

func runCommand(t *testing.T, args ...string) error {
	_, ctx, err := parse(t, args...)
	if err != nil {
		return err
	}
	return ctx.Run()
}
