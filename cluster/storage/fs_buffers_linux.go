package storage

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hugePages hands out buffers that are one huge page each, if the kernel has one. The disk then gets a direct write
// in one piece, and not as a list of pages of 4 KB. Buffers are used again and never freed. A node needs one or two.
type hugePages struct {
	mu   sync.Mutex
	free [][]byte
}

const hugePageBytes = 2 << 20

var directBuffers hugePages

// take returns an empty buffer. Its capacity is hugePageBytes, and its address a multiple of that.
func (h *hugePages) take() ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if last := len(h.free) - 1; last >= 0 {
		b := h.free[last]
		h.free = h.free[:last]
		return b, nil
	}
	b, err := unix.Mmap(-1, 0, 2*hugePageBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil, err
	}
	b = b[-uintptr(unsafe.Pointer(&b[0]))%hugePageBytes:][:hugePageBytes]
	unix.Madvise(b, unix.MADV_HUGEPAGE) // if this fails, small pages do as well
	return b[:0:hugePageBytes], nil
}

func (h *hugePages) put(b []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.free = append(h.free, b[:0])
}
