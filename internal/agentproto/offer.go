package agentproto

import "strings"

// An agent whose TLS handshakes fail because of a certificate can send no request, and a node could not tell it from any
// other client. Such an agent names itself in its further handshakes, as an application protocol (ALPN) that no node selects.
const (
	offerPrefix = "holdfast-agent "

	maxOfferedText = 100 // bytes of each text, so that the offer stays within the 255 that TLS allows
)

// Offer returns the application protocol that names the agent.
func (p Process) Offer() string {
	p.Host = p.Host[:min(len(p.Host), maxOfferedText)]
	p.Release = p.Release[:min(len(p.Release), maxOfferedText)]
	return offerPrefix + string(Keepalive{Process: p}.Encode())
}

// ProcessInOffer returns the agent that has offered these application protocols, and false if the client is no agent.
func ProcessInOffer(protocols []string) (p Process, isAgent bool) {
	if len(protocols) != 1 {
		return p, false
	}
	message, isAgent := strings.CutPrefix(protocols[0], offerPrefix)
	m, err := DecodeKeepalive([]byte(message))
	return m.Process, isAgent && err == nil
}
