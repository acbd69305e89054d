package backups

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
		b, err := openBucket("bucket/prefix", Access{Endpoint: mock.URL, Region: "here", IAM: iam})
		if err == nil {
			_, err = b.list(t.Context())
		}
		return err
	}
	if err := list(false); err != errNoCredentials || asked.Load() != 0 {
		t.Errorf("by default: %v, after %d requests for credentials", err, asked.Load())
	}
	if err := list(true); fmt.Sprint(err) != `S3 answers 403 "AccessDenied"` || token.Load() != "of-the-role" {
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
	b, err := openBucket("bucket", Access{Endpoint: mock.URL})
	if err != nil {
		t.Fatal(err)
	}
	_, err = b.list(t.Context())
	if got := fmt.Sprint(signature.Load()); !strings.Contains(got, "Credential=id/") || !strings.Contains(got, "/here/s3/") {
		t.Errorf("signed with %q: %v", got, err)
	}
}
