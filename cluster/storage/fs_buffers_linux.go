package storage

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// hugePages is a pool of buffers that are one huge page each, if the kernel provides one. A direct write then reaches
// the disk as one contiguous piece, and not as a list of 4 KB pages. Buffers are reused and never freed; a node needs
// one or two.
type hugePages struct {
	mu   sync.Mutex
	free [][]byte
}

const hugePageBytes = 2 << 20

var directBuffers hugePages

// take returns an empty buffer whose capacity is hugePageBytes, and whose address is aligned to that size.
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
	unix.Madvise(b, unix.MADV_HUGEPAGE) // errors are ignored: the buffer also works with small pages
	return b[:0:hugePageBytes], nil
}

func (h *hugePages) put(b []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.free = append(h.free, b[:0])
}
