//go:build !amd64

package crc

const canFold = false

func fold(*[foldBytes]byte, []byte, uint64, uint64) { panic("crc: no carry-less multiplication") }
