package crc

import (
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

const jones = 0x95ac9329ac4bc9b5

func TestSameAsStandardLibrary(t *testing.T) {
	dice := rand.NewChaCha8([32]byte{})
	for _, polynomial := range []uint64{jones, crc64.ECMA} {
		ours, theirs := MakeTable(polynomial), crc64.MakeTable(polynomial)
		for length := range 1000 {
			data, before := make([]byte, length), dice.Uint64()
			dice.Read(data)
			if got, want := ours.Update(before, data), crc64.Update(before, theirs, data); got != want {
				t.Fatalf("polynomial %x, %d bytes: got %x, want %x", polynomial, length, got, want)
			}
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	ours, theirs := MakeTable(jones), crc64.MakeTable(jones)
	for _, length := range []int{300, 16 << 10} {
		data := make([]byte, length)
		rand.NewChaCha8([32]byte{}).Read(data)
		b.Run(fmt.Sprint("crc/", length), func(b *testing.B) {
			for b.Loop() {
				ours.Update(0, data)
			}
		})
		b.Run(fmt.Sprint("crc64/", length), func(b *testing.B) {
			for b.Loop() {
				crc64.Update(0, theirs, data)
			}
		})
	}
}
