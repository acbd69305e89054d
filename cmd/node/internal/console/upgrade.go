package console

import (
	"net/http"
	"time"

	"holdfast/internal/release"
)

// finishUpgrade raises the cluster version without waiting for the end of the rollback window.
func finishUpgrade(r *request) (any, error) {
	if err := r.may("config|set"); err != nil {
		return nil, err
	}
	return object{}, r.console.Node.FinishUpgrade(r.Context())
}

// holdUpgrade keeps the cluster version from rising by itself for at least the time in the parameter for.
func holdUpgrade(r *request) (any, error) {
	if err := r.may("config|set"); err != nil {
		return nil, err
	}
	duration, err := time.ParseDuration(r.Form.Get("for"))
	if err != nil || duration < time.Hour || duration > 365*24*time.Hour { // "7" means seconds to the tool, and was probably meant as days
		return nil, badRequest("a hold needs a duration of at least 1h and at most a year, with its unit, such as 72h")
	}
	return object{}, r.console.Node.HoldVersion(r.Context(), duration)
}

// olderToolHints tells the user of a tool of release 0.5.0 or earlier, which cannot find that out itself, that it is
// older than the cluster. Those tools send no release, and unlike other clients give a GET a content type.
func (c *Console) olderToolHints(r *http.Request) []string {
	isTool := r.Header.Get("Content-Type") != "" && r.UserAgent() == "Go-http-client/1.1"
	if !isTool || r.Header.Get(release.Header) != "" {
		return []string{}
	}
	return []string{"This holdfast command is of release " + release.Name("") + ", and older than the cluster's " + c.Version +
		", so its advice and its init are outdated. Upgrade it, and check with \"which -a holdfast\" that no old copy comes first."}
}
