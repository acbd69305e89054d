package resp

import (
	"net"
	"net/netip"
	"slices"

	"holdfast/cluster/status"
	"holdfast/resp/internal/advertise"
)

// at returns the places with the addresses that addressOf chooses for one client, and without the nodes that have no
// address for that client. A node whose ports are not known here keeps the address that it has in the list.
func (p places) at(members []status.Member, addressOf func(status.Member) string) (reached places) {
	for _, one := range p {
		var member status.Member
		if i := slices.IndexFunc(members, func(m status.Member) bool { return m.ID == one.id }); i >= 0 {
			member = members[i]
		}
		member.Client = one.address
		if address := addressOf(member); address != "" {
			reached = append(reached, place{one.id, address})
		}
	}
	return reached
}

// dataAddress returns the address at which this client reaches a member's data port, or "" if there is none.
func (s *socket) dataAddress(m status.Member) string {
	address := m.Client
	switch {
	case m.Ports.Data != status.Listeners{}:
		address = s.clientPath().Data(m.Ports)
	case m.ClientTLS != "" && s.isSecure():
		address = m.ClientTLS
	}
	if !m.Self && address == s.env.cfg.listener() {
		return "" // the member has this node's listening address, such as a loopback one, so dialing it would reach this node instead
	}
	return address
}

// sentinelAddress returns the address at which a member answers this client's Sentinel queries, or "" if there is none.
// It is the member's Sentinel port if the client has connected to the Sentinel port here, and otherwise its data port.
func (s *socket) sentinelAddress(m status.Member) string {
	if s.port == sentinelPort {
		return s.clientPath().Sentinel(m.Ports)
	}
	return s.dataAddress(m)
}

func (s *socket) clientPath() advertise.Client {
	return advertise.Client{TLS: s.isSecure(), From: ipOf(s.nc.RemoteAddr()), To: ipOf(s.nc.LocalAddr())}
}

// ipOf returns the IP address of a network address, or the zero address for a Unix socket.
func ipOf(address net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address.String())
	return parsed.Addr().Unmap().WithZone("")
}
