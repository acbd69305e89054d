package store

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestReplacedKeysFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	keys := func(id, token string) string {
		return "AWS_ACCESS_KEY_ID=" + id + "\nAWS_SECRET_ACCESS_KEY=hunter2\nAWS_SESSION_TOKEN=" + token
	}
	os.WriteFile(path, []byte(keys("first", "whole")), 0o600)
	var log strings.Builder
	var used string
	b := fakeBucket(t, S3{KeysFile: path, Log: slog.New(slog.NewTextHandler(&log, nil))}, func(w http.ResponseWriter, r *http.Request) {
		used = regexp.MustCompile(`Credential=(\w+)`).FindStringSubmatch(r.Header.Get("Authorization"))[1]
		if r.Header.Get("X-Amz-Security-Token") != "whole" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<Error><Code>InvalidToken</Code></Error>")
			return
		}
		fmt.Fprint(w, oneFile)
	})
	for _, step := range []struct{ name, content, wantID, wantLevel string }{
		{"unchanged", keys("first", "whole"), "first", ""},
		{"replaced", keys("second", "whole"), "second", "INFO"},
		{"empty", "", "second", "WARN"},
		{"missing", "-", "second", "WARN"},
		{"cut after a line", "AWS_ACCESS_KEY_ID=third\n", "second", "WARN"},
		{"cut within a line", keys("third", "who"), "second", "WARN"},
		{"completed", keys("third", "whole"), "third", "INFO"},
	} {
		log.Reset()
		os.Remove(path)
		if step.content != "-" {
			os.WriteFile(path, []byte(step.content), 0o600)
		}
		for range 2 {
			if _, err := b.List(t.Context(), "", ""); err != nil || used != step.wantID {
				t.Errorf("%s: signed by %s, want %s: %v", step.name, used, step.wantID, err)
			}
		}
		levels := strings.ReplaceAll(strings.Join(regexp.MustCompile(`level=\w+`).FindAllString(log.String(), -1), " "), "level=", "")
		if levels != step.wantLevel || strings.Contains(log.String(), "hunter2") {
			t.Errorf("%s: want one line of the level %q, got %s", step.name, step.wantLevel, &log)
		}
	}
}

// The server is as strict as AWS: the request that creates an object needs the headers, and the others must lack them.
func TestServerSideEncryption(t *testing.T) {
	const arn = "arn:aws:kms:us-east-1:111122223333:key/shop"
	for _, demand := range []S3{{SSE: "AES256"}, {SSE: "aws:kms"}, {SSE: "aws:kms", KMSKeyID: arn}} {
		server := func(w http.ResponseWriter, r *http.Request) {
			query := r.URL.Query()
			var want S3
			if query.Has("uploads") || r.Method == http.MethodPut && !query.Has("partNumber") {
				want = demand
			}
			const header = "X-Amz-Server-Side-Encryption"
			switch {
			case r.Header.Get(header) != want.SSE || r.Header.Get(header+"-Aws-Kms-Key-Id") != want.KMSKeyID:
				w.WriteHeader(http.StatusForbidden)
				fmt.Fprint(w, "<Error><Code>AccessDenied</Code></Error>")
			case query.Has("uploads"):
				fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
			case r.Method == http.MethodPost:
				fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
			}
		}
		for content, size := range map[string]int64{"marker": 6, "small": -1, strings.Repeat("x", partBytes+1): -1} {
			if err := fakeBucket(t, demand, server).Put(t.Context(), "file", strings.NewReader(content), size); err != nil {
				t.Errorf("%s, %d bytes: %v", demand.SSE, len(content), err)
			}
			var r refusal
			err := fakeBucket(t, S3{}, server).Put(t.Context(), "file", strings.NewReader(content), size)
			if !errors.As(err, &r) || !strings.Contains(r.advice, "backup-s3-sse") {
				t.Errorf("%d bytes without the setting: %v", len(content), err)
			}
		}
	}
	if _, err := Open("s3://bucket", S3{SSE: "AES256", KMSKeyID: arn}); err == nil {
		t.Error("a KMS key is accepted, although no upload would name it")
	}
}
