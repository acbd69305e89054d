package main

import (
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/internal/audit"
)

func TestLogIsReadable(t *testing.T) {
	for format, want := range map[string]string{
		"json": `"level":"INFO","msg":"sent","duration":"1.5s","from":"127.0.0.1:80","bytes":7}` + "\n" +
			`"level":"WARN","msg":"not sent","error":"EOF"}`,
		"text": "INF sent duration=1.5s from=127.0.0.1:80 bytes=7\n" + "WRN not sent error=EOF",
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		log, queue := newLogger(file, format, "info")
		log.Info("sent", "duration", 1500*time.Millisecond, "from", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 80}, "bytes", 7, "error", nil)
		log.Warn("not sent", "error", io.EOF)
		queue.Flush(time.Minute)
		text, err := os.ReadFile(file.Name())
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Split(strings.TrimSpace(string(text)), "\n")
		for i, line := range strings.Split(want, "\n") {
			if len(got) <= i || !strings.HasSuffix(got[i], line) {
				t.Errorf("%s: got\n%s\nwant\n%s", format, text, want)
				break
			}
		}
	}
}

// While the collector hangs, a flood fills the queue, and a change of the members still gets in.
func TestFloodLeavesRoomForChanges(t *testing.T) {
	collector, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer collector.Close()
	log, queue := newLogger(out, "json", "error")
	for _, length := range []int{4000, 1} {
		for range 1000 {
			log.Error("flood", "text", strings.Repeat("x", length))
		}
	}
	audit.Write(log, audit.OfCluster("n1", "member|admit", slog.String("member", "n4")))
	go func() {
		queue.Flush(time.Minute)
		out.Close()
	}()
	text, _ := io.ReadAll(collector)
	if !strings.Contains(string(text), "log lines dropped") || !strings.Contains(string(text), "member|admit") {
		t.Errorf("the log ends with %s", text[max(0, len(text)-500):])
	}
}
