package health

import (
	"maps"
	"slices"
	"strings"
)

// checkStrangers reports a member that finds another cluster at its peers' addresses. The finding is critical in a
// cluster of one node, because clients then take separate stores for a single one.
func (e *examination) checkStrangers(m Member) {
	const remedy = "If an address in join is wrong, correct it. If nodes were first started without join, each has bootstrapped a cluster: " +
		"keep the one whose keys you need, stop all nodes outside it, move their data directories aside, " +
		"and start them with join and its secret. See docs/operate/membership.md#separate-clusters."
	if len(m.Strangers) == 0 {
		return
	}
	report := e.warn
	if len(e.Members) == 1 {
		report = e.critical
	}
	report(SeparateClusters, m.ID, remedy, "%s expects its peers at %s, but finds another cluster or secret there, so they share no keys.",
		m.ID, strings.Join(m.Strangers, ", "))
}

// checkClientAddresses reports nodes that agents cannot fail over to, because clients would refuse the node's
// certificate, or because several nodes announce the same address. Neither matters in a cluster of one node, where
// agents use only their configured address.
func (e *examination) checkClientAddresses() {
	announcers := map[string][]string{}
	for _, m := range e.Members {
		if m.CertificateUnfit != "" && len(e.Members) > 1 {
			e.warn(CertificateUnfit, m.ID, "Give it a server certificate that names that host; the node reloads the files. "+
				"Or set announce to a name that the certificate has, and restart the node.",
				"Agents with TLS cannot fail over to %s, because its certificate is refused %s.", m.ID, m.CertificateUnfit)
		}
		if m.Announce != "" {
			announcers[m.Announce] = append(announcers[m.Announce], m.ID)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(announcers)) {
		if ids := announcers[address]; len(ids) > 1 {
			e.warn(AddressShared, "", "Set announce to each node's own address, and restart them one at a time.",
				"The nodes %s announce the same address, %s, so agents cannot find each of them.", strings.Join(ids, ", "), address)
		}
	}
}
