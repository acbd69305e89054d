package resp

import (
	"net"
	"net/netip"
	"slices"

	"holdfast/cluster/status"
	"holdfast/resp/internal/reach"
)

// at returns the places with the addresses that a client needs, and without those that have none for it. A node that has not
// told this one its ports keeps the address that it has in the list.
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

// dataAddress returns where this client reaches a member's keys, or "".
func (s *socket) dataAddress(m status.Member) string {
	address := m.Client
	switch {
	case m.Ports.Data != status.Listeners{}:
		address = s.route().Data(m.Ports)
	case m.ClientTLS != "" && s.isSecure():
		address = m.ClientTLS
	}
	if !m.Self && address == s.env.cfg.listener() {
		return "" // the same loopback address on another host, which leads here
	}
	return address
}

// sentinelAddress returns where a member answers this client's Sentinel queries on the same kind of port as this server, or "".
func (s *socket) sentinelAddress(m status.Member) string {
	if s.port == sentinelPort {
		return s.route().Sentinel(m.Ports)
	}
	return s.dataAddress(m)
}

func (s *socket) route() reach.Client {
	return reach.Client{TLS: s.isSecure(), From: ipOf(s.nc.RemoteAddr()), To: ipOf(s.nc.LocalAddr())}
}

// ipOf returns the zero address for a Unix socket.
func ipOf(address net.Addr) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address.String())
	return parsed.Addr().Unmap().WithZone("")
}
