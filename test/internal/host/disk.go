//go:build linux

package host

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is the file system of a host. It is in an image file. Any goroutine may call its
// methods, but only one at a time.
type Disk struct {
	Path string // where the host sees it; other hosts and this process do not

	host  *Host
	image string
	slow  *exec.Cmd // see Slow
}

// newDisk makes an empty file system. No blocks are reserved for root, because nodes run as root
// and could use them on a full disk.
func newDisk(h *Host, path string, bytes int64) (*Disk, error) {
	d := &Disk{Path: path, host: h, image: path + ".disk"}
	image, err := os.Create(d.image)
	if err != nil {
		return nil, err
	}
	err = errors.Join(image.Truncate(bytes), image.Close(), os.MkdirAll(path, 0o700))
	if err == nil {
		err = h.Enter(func() error { return run("mkfs.ext4", "-q", "-m", "0", "-F", d.image) })
	}
	if err == nil {
		err = h.Enter(d.mount)
	}
	return d, err
}

// mount has to be called on the host's thread.
func (d *Disk) mount() error { return run("mount", "-o", "loop,noatime", d.image, d.Path) }

// ext4Shutdown is EXT4_IOC_SHUTDOWN. dropJournal is its flag EXT4_GOING_FLAGS_NOLOGFLUSH: nothing
// that is still in memory is written to the disk, not even the journal.
const (
	ext4Shutdown = 0x8004587d
	dropJournal  = 2
)

// CutPower loses everything that was not fsynced. Kill the host's processes first: none may have
// a file open. When CutPower returns, the disk is mounted again.
func (d *Disk) CutPower() error {
	return d.host.Enter(func() error {
		root, err := os.Open(d.Path)
		if err != nil {
			return err
		}
		err = unix.IoctlSetPointerInt(int(root.Fd()), ext4Shutdown, dropJournal)
		root.Close()
		if err != nil {
			return fmt.Errorf("shut the file system down: %w", err)
		}
		for range 100 {
			if err = unix.Unmount(d.Path, 0); !errors.Is(err, unix.EBUSY) {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		if err != nil {
			return fmt.Errorf("unmount: %w", err)
		}
		return d.mount()
	})
}

func (d *Disk) fillerPath() string { return filepath.Join(d.Path, "ballast") }

// Fill leaves only so many bytes of free space. If there are fewer, it changes nothing.
func (d *Disk) Fill(leave int64) error {
	return d.host.Enter(func() error {
		var room unix.Statfs_t
		if err := unix.Statfs(d.Path, &room); err != nil {
			return err
		}
		take := int64(room.Bavail)*room.Bsize - leave
		if take <= 0 {
			return nil
		}
		file, err := os.Create(d.fillerPath())
		if err != nil {
			return err
		}
		defer file.Close()
		err = unix.Fallocate(int(file.Fd()), 0, 0, take)
		if errors.Is(err, unix.ENOSPC) { // a process wrote meanwhile, and the disk is full
			err = nil
		}
		return errors.Join(err, file.Sync())
	})
}

// Free ends Fill. It is fsynced, so that the disk is not full again after a power cut.
func (d *Disk) Free() error {
	return d.host.Enter(func() error {
		if err := os.Remove(d.fillerPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		root, err := os.Open(d.Path)
		if err != nil {
			return err
		}
		return errors.Join(root.Sync(), root.Close())
	})
}

// Slow freezes the disk again and again for about as long as duration: for stall each time, with
// a breath between two. While it is frozen, every write and every fsync waits. This ends by
// itself even if this process has ended, because a frozen file system could never be removed.
func (d *Disk) Slow(stall, breath, duration time.Duration) error {
	const loop = `trap 'fsfreeze --unfreeze "$1" 2> /dev/null; exit 0' TERM INT
i=0
while [ $i -lt "$4" ]; do
    fsfreeze --freeze "$1" && sleep "$2"; fsfreeze --unfreeze "$1"; sleep "$3"; i=$((i + 1))
done`
	rounds := max(1, int(duration/(stall+breath)))
	seconds := func(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }
	return d.host.Enter(func() error {
		d.slow = exec.Command("sh", "-c", loop, "sh", d.Path, seconds(stall), seconds(breath), fmt.Sprint(rounds))
		return d.slow.Start()
	})
}

// Fast ends Slow.
func (d *Disk) Fast() error {
	if d.slow == nil {
		return nil
	}
	d.slow.Process.Signal(unix.SIGTERM)
	err := d.slow.Wait()
	d.slow = nil
	return err
}
