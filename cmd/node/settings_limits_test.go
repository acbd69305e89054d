package main

import (
	"testing"

	"holdfast/resp"
)

// A node with little memory takes shorter commands, but keeps what the operator has set.
func TestFitMemory(t *testing.T) {
	usual := resp.DefaultConfig()
	for _, memory := range []int64{0, 64 << 20, 256 << 20, 1 << 30, 64 << 30} {
		c := resp.DefaultConfig()
		fitMemory(&c, memory)
		if err := c.Validate(); err != nil {
			t.Errorf("with %d bytes: %v", memory, err)
		}
		if small := memory > 0 && memory <= 1<<30; small != (c.MaxBulkBytes < usual.MaxBulkBytes) {
			t.Errorf("with %d bytes a command may have arguments of %d", memory, c.MaxBulkBytes)
		}
		if memory > 0 && c.InflightBytes > memory/8 && c.InflightBytes > 8<<20 {
			t.Errorf("with %d bytes the commands of all clients may have %d", memory, c.InflightBytes)
		}
	}
	c := resp.DefaultConfig()
	c.MaxBulkBytes = 20 << 20
	if fitMemory(&c, 256<<20); c.MaxBulkBytes != 20<<20 || c.Validate() != nil {
		t.Errorf("%d bytes instead of 20 MB: %v", c.MaxBulkBytes, c.Validate())
	}
}
