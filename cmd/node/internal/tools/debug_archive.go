package tools

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/node/internal/bugreport"
)

// write writes a zip archive with a directory for each node's report. It returns the text of the archive's contents.txt,
// which says what the archive has and lacks.
func (r *debugReports) write(out io.Writer) (contents string, err error) {
	var text strings.Builder
	archive := zip.NewWriter(out)
	ids := slices.Sorted(maps.Keys(r.Reports))
	fmt.Fprintf(&text, "Included: %s\n", terminalSafe(strings.Join(ids, ", ")))
	for _, id := range ids {
		failures, err := copyReport(archive, id, r.Reports[id])
		if err != nil {
			return "", fmt.Errorf("copy the report of %s: %w", terminalSafe(id), err)
		}
		for line := range strings.Lines(failures) {
			fmt.Fprintf(&text, "Incomplete: %s lacks %s\n", terminalSafe(id), terminalSafe(strings.TrimSpace(line)))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.Missing)) {
		why := "is down or cut off"
		if r.Missing[id] == "silent" {
			why = "hangs, or runs a release without this command"
		}
		fmt.Fprintf(&text, "Missing: %s, which %s\n", terminalSafe(id), why)
	}
	if len(r.unasked) > 0 {
		fmt.Fprintf(&text, "Could not be asked directly: %s\n", strings.Join(r.unasked, ", "))
	}
	file, err := archive.CreateHeader(&zip.FileHeader{Name: "contents.txt", Modified: time.Now()})
	if err != nil {
		return "", err
	}
	if _, err := io.WriteString(file, text.String()); err != nil {
		return "", err
	}
	return text.String(), archive.Close()
}

// copyReport copies the files of a node's report to that node's directory in the archive. It returns the content of the
// report's bugreport.ErrorsFile.
func copyReport(archive *zip.Writer, id string, report []byte) (failures string, err error) {
	files, err := zip.NewReader(bytes.NewReader(report), int64(len(report)))
	if err != nil {
		return "", err
	}
	listed, _ := fs.ReadFile(files, bugreport.ErrorsFile) // it is absent if the report is complete
	for _, file := range files.File {
		file.Name = "nodes/" + pathElement(id) + "/" + pathElement(file.Name)
		if err := archive.Copy(file); err != nil {
			return "", err
		}
	}
	return string(listed), nil
}

// pathElement escapes a name from the network, so that unpacking the archive cannot write outside its directory.
func pathElement(name string) string {
	if strings.Trim(name, ".") == "" {
		return "_" + name
	}
	return url.PathEscape(name)
}
