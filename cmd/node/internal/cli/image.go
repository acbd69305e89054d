package cli

import (
	"cmp"
	"os"
)

// ImageListen is the Dockerfile's --listen. It is not HOLDFAST_LISTEN, so that it can be told from an operator's address.
const ImageListen = "HOLDFAST_IMAGE_LISTEN"

// weighImageListen settles --listen if it comes from ImageListen. An agent in protected mode does not use that variable, because
// it admits only local clients. Elsewhere the variable overrides the file, with a warning, since the operator has not set it.
func (rs *Readings) weighImageListen() {
	listen := rs.of("listen")
	if listen == nil || listen.origin != ImageListen {
		return
	}
	own := readFrom(rs.ctx, listen.flag, nil, rs.file)
	mode := rs.of("protected-mode")
	switch {
	case rs.ctx.Command() == string(AgentRole) && cmp.Or(mode.value, mode.flag.Target.String()) == "yes":
		*listen = *own
	case own.source == fileLine && own.value != listen.value:
		rs.warnIgnoring(own.origin, "the image listens at "+listen.value+"; to change that, set HOLDFAST_LISTEN")
	}
}

// isImageHTTP reports whether a variable is the Dockerfile's --http for nodes.
func isImageHTTP(variable string) bool {
	return variable == "HOLDFAST_HTTP" && os.Getenv(variable) == ":8080" && os.Getenv(ImageListen) != ""
}
