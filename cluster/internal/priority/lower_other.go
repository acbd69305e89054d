//go:build !linux

package priority

func lowerPriority() {}
