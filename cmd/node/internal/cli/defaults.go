package cli

import (
	"os"

	"github.com/alecthomas/kong"
)

// Defaults is an option of NewParser that supplies the values for tags such as default:"${name}". kong.Vars would do
// the same, but kong expands every variable again for every flag, which would take a third of the binary's startup
// time.
type Defaults map[string]string

// Apply implements kong.Option. It expands the ${name} references in the flags' defaults once kong has built its model.
func (d Defaults) Apply(k *kong.Kong) error { return kong.PostBuild(d.expand).Apply(k) }

func (d Defaults) expand(k *kong.Kong) error {
	for _, flag := range flagsOf(k.Model.Node) {
		flag.Default = os.Expand(flag.Default, d.lookup)
	}
	return nil
}

// lookup returns the value of a ${name} reference. An unknown reference is returned unexpanded, so that kong reports
// it.
func (d Defaults) lookup(name string) string {
	if value, ok := d[name]; ok {
		return value
	}
	return "${" + name + "}"
}
