//go:build !linux

package idletimeout

import (
	"net"
	"time"
)

func setUserTimeout(net.Conn, time.Duration) {}

func sendQueue(net.Conn) int { return 0 }
