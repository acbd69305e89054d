//go:build !linux

package bus

import (
	"net"
	"time"
)

func setDeliveryTimeout(net.Conn, time.Duration) {}
