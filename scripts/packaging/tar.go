package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
)

// file is an entry of a tar archive. A directory's name ends with a slash.
type file struct {
	name  string
	mode  int64
	data  []byte
	owner int // both the uid and the gid
}

// tar packs files into a tar archive in the given order. It panics on a header that tar cannot express, the only way in
// which writing to memory can fail.
func (r *release) tar(files []file) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: f.name, Mode: f.mode, Size: int64(len(f.data)), Uid: f.owner, Gid: f.owner, ModTime: r.date}
		if strings.HasSuffix(f.name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(h); err != nil {
			panic(fmt.Sprintf("pack %s: %v", f.name, err))
		}
		w.Write(f.data)
	}
	w.Close()
	return b.Bytes()
}

func compress(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write(data)
	w.Close()
	return b.Bytes()
}
