package main

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// skewedClock returns a clock, in Unix milliseconds, for tests. Each reading is offset by the number of milliseconds in
// the file at path, or by 0 if the file is missing.
func skewedClock(path string) func() int64 {
	return func() int64 {
		text, _ := os.ReadFile(path)
		skew, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		return time.Now().UnixMilli() + skew
	}
}
