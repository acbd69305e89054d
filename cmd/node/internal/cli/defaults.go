package cli

import (
	"os"

	"github.com/alecthomas/kong"
)

// Defaults is an option of NewParser with the values for tags such as default:"${name}". kong.Vars would do the same, but
// kong expands every variable again for every flag, which would take a third of the time that the binary needs to start.
type Defaults map[string]string

// Apply implements kong.Option.
func (d Defaults) Apply(k *kong.Kong) error { return kong.PostBuild(d.expand).Apply(k) }

func (d Defaults) expand(k *kong.Kong) error {
	for _, flag := range flagsOf(k.Model.Node) {
		flag.Default = os.Expand(flag.Default, d.lookup)
	}
	return nil
}

// lookup leaves an unknown name to kong, which reports it.
func (d Defaults) lookup(name string) string {
	if value, ok := d[name]; ok {
		return value
	}
	return "${" + name + "}"
}
