// Package hashslot assigns keys to the hash slots of a Redis Cluster.
package hashslot

import "strings"

// Count is the number of hash slots.
const Count = 16384

// Of returns the hash slot of a key: its CRC-16/XMODEM modulo Count. If the key has a hash tag, which is non-empty text
// between its first braces, only the tag is hashed.
func Of(key string) int {
	if _, rest, ok := strings.Cut(key, "{"); ok {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			key = tag
		}
	}
	var crc uint16
	for i := range len(key) {
		x := crc>>8 ^ uint16(key[i])
		x ^= x >> 4
		crc = crc<<8 ^ x<<12 ^ x<<5 ^ x
	}
	return int(crc % Count)
}
