//go:build !linux

package storage

func withDirectWrites(f systemFile) File { return f }
