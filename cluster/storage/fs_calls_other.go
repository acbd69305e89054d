//go:build !linux

package storage

import "os"

func datasync(f *os.File) error { return f.Sync() }

// allocateBlocks does nothing, because the usual file systems of these platforms copy on write.
func allocateBlocks(*os.File, int64) error { return nil }
