package store

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// One mock on loopback is both the credentials service and an S3 server that refuses, echoing the request.
func TestCredentialsServiceOnlyOnRequest(t *testing.T) {
	var asked atomic.Int32
	var token atomic.Value
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/credentials" {
			asked.Add(1)
			fmt.Fprint(w, `{"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "of-the-role", "Expiration": "2999-01-01T00:00:00Z"}`)
			return
		}
		token.Store(r.Header.Get("X-Amz-Security-Token"))
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", token.Load())
	}))
	defer mock.Close()
	for _, name := range strings.Fields("ACCESS_KEY_ID SECRET_ACCESS_KEY WEB_IDENTITY_TOKEN_FILE CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_AUTHORIZATION_TOKEN CONTAINER_AUTHORIZATION_TOKEN_FILE") {
		t.Setenv("AWS_"+name, "")
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", mock.URL+"/credentials")
	list := func(iam bool) error {
		b, err := openBucket("bucket/prefix", S3{Endpoint: mock.URL, Region: "here", IAM: iam}, nil)
		if err == nil {
			_, err = b.List(t.Context(), "", "")
		}
		return err
	}
	if err := list(false); err != ErrNoCredentials || asked.Load() != 0 {
		t.Errorf("by default: %v, after %d requests for credentials", err, asked.Load())
	}
	if err := list(true); !errors.As(err, new(refusal)) || strings.Contains(err.Error(), "of-the-role") || token.Load() != "of-the-role" {
		t.Errorf("on request: %v, with the token %v", err, token.Load())
	}
}

// docker --env-file keeps quotes, and a Secret made from a file keeps its line end.
func TestVariablesAsEnvFilesLeaveThem(t *testing.T) {
	var signature atomic.Value
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusForbidden)
	}))
	defer mock.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", `"id"`)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "here\r\n")
	b, err := openBucket("bucket", S3{Endpoint: mock.URL}, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = b.List(t.Context(), "", "")
	if got := fmt.Sprint(signature.Load()); !strings.Contains(got, "Credential=id/") || !strings.Contains(got, "/here/s3/") {
		t.Errorf("signed with %q: %v", got, err)
	}
}

// fakeS3 is a transport that answers in place of any host, so nothing is dialed.
type fakeS3 func(w http.ResponseWriter, r *http.Request)

func (f fakeS3) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f(w, r)
	response := w.Result()
	response.Request = r
	return response, nil
}

func fakeBucket(t *testing.T, s3 S3, server fakeS3) *bucket {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "us-east-1")
	b, err := openBucket("bucket/shop", s3, server)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestUploadToGoogle(t *testing.T) {
	for _, size := range []int64{-1, 7, 0} {
		var got []byte
		var md5 string
		b := fakeBucket(t, S3{Endpoint: "https://storage.googleapis.com"}, func(_ http.ResponseWriter, r *http.Request) {
			if md5 = r.Header.Get("Content-Md5"); r.Body != nil {
				got, _ = io.ReadAll(r.Body)
			}
		})
		want := "content"
		if size == 0 {
			want = ""
		}
		if err := b.Put(t.Context(), "file", strings.NewReader(want), size); err != nil || string(got) != want || (md5 == "") != (size < 0) {
			t.Errorf("size %d: %v; the server has %q with the MD5 %q", size, err, got, md5)
		}
	}
}

const oneFile = "<ListBucketResult><Contents><Key>shop/file</Key></Contents></ListBucketResult>"

func TestBucketInAnotherRegion(t *testing.T) {
	for status, code := range map[int]string{301: "PermanentRedirect", 400: "AuthorizationHeaderMalformed"} {
		server := func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.Header.Get("Authorization"), "/eu-west-3/s3/") && strings.Contains(r.URL.Host, "eu-west-3") {
				fmt.Fprint(w, oneFile)
				return
			}
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-3")
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		}
		if names, err := fakeBucket(t, S3{}, server).List(t.Context(), "", ""); err != nil || len(names) != 1 {
			t.Errorf("%s: %v, %v", code, names, err)
		}
		_, err := fakeBucket(t, S3{Region: "us-west-2"}, server).List(t.Context(), "", "")
		if !strings.Contains(fmt.Sprint(err), "in the region eu-west-3: see backup-s3-region") {
			t.Errorf("%s, with a wrong flag: %v", code, err)
		}
	}
}

func TestAddressing(t *testing.T) {
	for addressing, want := range map[string]string{"auto": "s3.test/bucket/", "path": "s3.test/bucket/", "virtual": "bucket.s3.test/"} {
		var got string
		b := fakeBucket(t, S3{Endpoint: "https://s3.test", Addressing: addressing}, func(w http.ResponseWriter, r *http.Request) {
			got = r.URL.Host + r.URL.Path
			fmt.Fprint(w, oneFile)
		})
		if _, err := b.List(t.Context(), "", ""); err != nil || got != want {
			t.Errorf("%s: asked %s, %v", addressing, got, err)
		}
	}
}

func TestKeysFileAsPeopleSaveIt(t *testing.T) {
	for content, wantErr := range map[string]string{
		"AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hunter2=":                                           "",
		"\ufeff# keys\r\nexport AWS_ACCESS_KEY_ID=\"id\"\r\nexport AWS_SECRET_ACCESS_KEY='hunter2='\r\n": "",
		"[default]\naws_access_key_id = id  # mine\n  aws_secret_access_key = hunter2=\n":                "",
		"[a]\naws_access_key_id=id\naws_secret_access_key=hunter2\n[b]\naws_access_key_id=other":         "line 5 repeats",
		"#AWS_ACCESS_KEY_ID=id\n#AWS_SECRET_ACCESS_KEY=hunter2":                                          "want the lines",
		"id:hunter2": "want the lines",
	} {
		path := filepath.Join(t.TempDir(), "keys")
		os.WriteFile(path, []byte(content), 0o600)
		got, err := readKeys(path)
		if err != nil {
			if wantErr == "" || !strings.Contains(err.Error(), wantErr) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: %v", content, err)
			}
		} else if wantErr != "" || got.AccessKeyID != "id" || got.SecretAccessKey != "hunter2=" {
			t.Errorf("%q: got %+v", content, got)
		}
	}
}
