//go:build long && unix

package crc

// CanFold lets a benchmark turn the assembly path off.
var CanFold = &canFold
