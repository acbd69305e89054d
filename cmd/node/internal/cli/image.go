package cli

import (
	"cmp"
	"os"
)

// ImageListen is the environment variable through which the Dockerfile sets --listen. It differs from HOLDFAST_LISTEN
// so that the image's default can be distinguished from an operator's choice.
const ImageListen = "HOLDFAST_IMAGE_LISTEN"

// resolveImageListen decides what --listen is if its value comes from the container image's variable ImageListen. An
// agent in protected mode ignores that variable, because it admits only local clients, and so does one whose settings
// file turns the TCP port off. Any other process lets the variable override the settings file, but with a warning, since
// the operator has not set it.
func (rs *Readings) resolveImageListen() {
	listen := rs.of("listen")
	if listen == nil || listen.origin != ImageListen {
		return
	}
	own := readFrom(rs.ctx, listen.flag, nil, rs.file)
	mode := rs.of("protected-mode")
	switch {
	case own.value == NoAddress, rs.ctx.Command() == string(AgentRole) && cmp.Or(mode.value, mode.flag.Target.String()) == "yes":
		*listen = *own
	case own.source == fileLine && own.value != listen.value:
		rs.warnIgnoring(own.origin, "the image listens at "+listen.value+"; to change that, set HOLDFAST_LISTEN")
	}
}

// isImageHTTP reports whether variable is HOLDFAST_HTTP with the value that the Dockerfile sets for nodes, rather than
// an operator's choice.
func isImageHTTP(variable string) bool {
	return variable == "HOLDFAST_HTTP" && os.Getenv(variable) == ":8080" && os.Getenv(ImageListen) != ""
}
