package transfer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"

	"holdfast/fsm"
	"holdfast/internal/keytext"
)

// input reads a file, a pipe or standard input, and decompresses it if it is gzipped.
type input struct {
	*bufio.Reader
	name string // the path or "standard input", for messages

	file  *os.File
	start int64    // offset of file when it was opened, to which rewind returns
	spool *os.File // temporary copy of what was read from a pipe, for rewind; nil if not needed
	raw   counter  // counts the bytes read before decompression
	size  int64    // total size in bytes before decompression; -1 for a pipe
	plain *counter // counts the bytes read after decompression
}

// openInput opens a path, or standard input for "-". The argument twice must be true if the caller will rewind the
// input.
func openInput(path string, twice bool) (in *input, err error) {
	in = &input{name: "standard input", file: os.Stdin, size: -1}
	if path != "-" {
		in.name = path
		in.file, err = os.Open(path)
		if err != nil {
			return nil, err
		}
	}
	if err := in.open(twice); err != nil {
		in.Close()
		return nil, fmt.Errorf("%s: %w", in.name, err)
	}
	return in, nil
}

func (in *input) open(twice bool) error {
	info, err := in.file.Stat()
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		in.start, err = in.file.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		in.size = info.Size() - in.start
	case twice:
		in.spool, err = os.CreateTemp("", "holdfast-import-")
		if err != nil {
			return fmt.Errorf("a pipe needs a temporary file (see TMPDIR): %w", err)
		}
		os.Remove(in.spool.Name()) // unlink at once, so that no copy of the data remains, however the process ends
		return in.begin(io.TeeReader(in.file, in.spool))
	}
	return in.begin(in.file)
}

func (in *input) begin(raw io.Reader) error {
	in.raw = counter{r: raw}
	in.plain = &in.raw
	in.Reader = bufio.NewReaderSize(in.plain, fsm.DumpBuffer)
	if in.startsWith("\x1f\x8b\x08") {
		unzipped, err := gzip.NewReader(in.Reader)
		if err != nil {
			return fmt.Errorf("gzip: %v", err)
		}
		in.plain = &counter{r: gunzip{unzipped}}
		in.Reader = bufio.NewReaderSize(in.plain, fsm.DumpBuffer)
	}
	if _, err := in.Peek(1); err != nil && err != io.EOF {
		return err
	}
	return in.refusePacked()
}

// refusePacked returns an error that names the format if the input is an archive or uses a compression other than gzip.
func (in *input) refusePacked() error {
	for _, format := range []struct {
		at          int
		magic, what string
	}{
		{0, "PK\x03\x04", "a zip archive"},
		{0, "\x28\xb5\x2f\xfd", "compressed with zstd"},
		{0, "\xfd7zXZ\x00", "compressed with xz"},
		{0, "BZh9", "compressed with bzip2"},
		{0, "\x04\x22\x4d\x18", "compressed with lz4"},
		{257, "ustar\x0000", "a tar archive"},
		{257, "ustar  \x00", "a tar archive"},
	} {
		if head, _ := in.Peek(format.at + len(format.magic)); len(head) > format.at && string(head[format.at:]) == format.magic {
			return fmt.Errorf("this is %s: unpack it first", format.what)
		}
	}
	return nil
}

func (in *input) startsWith(magic string) bool {
	head, _ := in.Peek(len(magic))
	return string(head) == magic
}

// offset returns the position of the next byte in the decompressed content.
func (in *input) offset() int64 { return in.plain.n - int64(in.Buffered()) }

// rewind restarts reading at the first byte. A pipe can be rewound only if the argument twice of openInput was true.
func (in *input) rewind() error {
	if in.spool != nil {
		spooled, err := in.spool.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		return in.begin(io.MultiReader(io.NewSectionReader(in.spool, 0, spooled), io.TeeReader(in.file, in.spool)))
	}
	if _, err := in.file.Seek(in.start, io.SeekStart); err != nil {
		return err
	}
	return in.begin(in.file)
}

// Progress returns the number of bytes read and the total size, both before decompression. The total is -1 for a pipe.
func (in *input) Progress() (done, total int64) { return in.raw.n, in.size }

func (in *input) Close() error {
	if in.spool != nil {
		in.spool.Close()
	}
	return in.file.Close()
}

// counter counts the bytes that are read through it.
type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

// gunzip wraps a gzip.Reader and turns io.ErrUnexpectedEOF into a distinct error, so that no parser mistakes a
// truncated gzip stream for the end of its own format.
type gunzip struct{ r *gzip.Reader }

func (g gunzip) Read(p []byte) (int, error) {
	n, err := g.r.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("gzip: the file is cut off")
	}
	return n, err
}

// excerpt quotes the start of the next line for an error message. It stops at "://", so that it never includes a URL's
// credentials, and it hides what may be a session id.
func excerpt(in *bufio.Reader) string {
	head, _ := in.Peek(40)
	head, _, _ = bytes.Cut(head, []byte("\n"))
	head, _, _ = bytes.Cut(head, []byte("://"))
	return fmt.Sprintf("%q", keytext.Words(string(head)))
}
