//go:build !linux

package flow

import (
	"net"
	"time"
)

func setUserTimeout(net.Conn, time.Duration) {}

func sendQueue(net.Conn) int { return 0 }
