package store

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// answerAll answers every request of a bucket with success.
func answerAll(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Last-Modified", "Sat, 01 Jan 2000 00:00:00 GMT")
	switch query := r.URL.Query(); {
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint>eu-west-3</LocationConstraint>")
	case r.Method == http.MethodPost:
		fmt.Fprint(w, "<Result><Bucket>bucket</Bucket><UploadId>1</UploadId></Result>")
	default:
		fmt.Fprint(w, oneFile)
	}
}

// useAll makes each kind of request.
func useAll(t *testing.T, b *bucket) {
	t.Helper()
	_, listErr := b.List(t.Context(), "", "")
	file, getErr := b.Get(t.Context(), "file")
	if getErr == nil {
		file.Close()
	}
	errs := []error{listErr, getErr, b.Remove(t.Context(), "file")}
	for _, size := range []int64{7, -1} {
		errs = append(errs, b.Put(t.Context(), "file", strings.NewReader("content"), size))
	}
	if err := errors.Join(errs...); err != nil {
		t.Errorf("%s: %v", b.endpoint, err)
	}
}

// isSignedAsSent needs a clock that stands still.
func isSignedAsSent(r *http.Request, token string) bool {
	got := r.Header.Get("Authorization")
	region := strings.Split(got, "/")[2]
	return got == signer.SignV4(*r.Clone(r.Context()), "id", "secret", token, region).Header.Get("Authorization")
}

func TestNamedEndpointIsDialled(t *testing.T) {
	for _, host := range []string{
		"s3.eu-west-3.amazonaws.com", "s3.dualstack.eu-west-3.amazonaws.com", "s3-eu-west-1.amazonaws.com", "s3.eu-west-3.amazonaws.com:8443",
		"s3.xx-unknown-1.amazonaws.com", "s3.amazonaws.com", "s3-external-1.amazonaws.com", "s3-accelerate.amazonaws.com",
		"s3.cn-north-1.amazonaws.com.cn", "s3-fips.us-east-2.amazonaws.com", "bucket.vpce-1a2b.s3.eu-west-3.vpce.amazonaws.com",
		"storage.googleapis.com", "s3.test:9000",
	} {
		for _, s3 := range []S3{{Addressing: "path"}, {Addressing: "virtual"}, {Addressing: "path", Region: "us-west-1"}} {
			synctest.Test(t, func(t *testing.T) {
				want := map[string]string{"path": host, "virtual": "bucket." + host}[s3.Addressing]
				s3.Endpoint = "https://" + host
				useAll(t, fakeBucket(t, s3, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Host != want || r.Host != want || !isSignedAsSent(r, "") {
						t.Errorf("%+v: %s %s for the host %s, signed as sent: %v", s3, r.Method, r.URL, r.Host, isSignedAsSent(r, ""))
					}
					answerAll(w, r)
				}))
			})
		}
	}
}

func TestNamedEndpointIsNotLeftForTheBucketsRegion(t *testing.T) {
	b := fakeBucket(t, S3{Endpoint: "https://s3.us-west-2.amazonaws.com"}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Host != "bucket.s3.us-west-2.amazonaws.com" {
			t.Errorf("asked %s", r.URL)
		}
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-3")
		w.Header().Set("Location", "https://bucket.s3.eu-west-3.amazonaws.com/")
		w.WriteHeader(http.StatusMovedPermanently)
	})
	if _, err := b.List(t.Context(), "", ""); !strings.Contains(fmt.Sprint(err), "the bucket is at another endpoint") {
		t.Errorf("got %v", err)
	}
}

func TestDirectoryBucketIsNotSoughtElsewhere(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	synctest.Test(t, func(t *testing.T) {
		server := fakeS3(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("asked %s", r.URL) })
		b, err := openBucket("shop--usw2-az1--x-s3", S3{Endpoint: "https://s3express-control.us-west-2.amazonaws.com"}, server)
		if err == nil {
			_, err = b.List(t.Context(), "", "")
		}
		if !errors.Is(err, errDirectoryBucket) {
			t.Errorf("got %v", err)
		}
	})
}

// The transport also carries the request for a role's credentials, which is not for the endpoint.
func TestRoleAtANamedEndpoint(t *testing.T) {
	for name := range strings.FieldsSeq("ACCESS_KEY_ID WEB_IDENTITY_TOKEN_FILE CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_AUTHORIZATION_TOKEN_FILE") {
		t.Setenv("AWS_"+name, "")
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1/credentials")
	synctest.Test(t, func(t *testing.T) {
		server := fakeS3(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Host == "127.0.0.1:1" {
				io.WriteString(w, `{"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "of-the-role", "Expiration": "2001-01-01T00:00:00Z"}`)
				return
			}
			if r.URL.Host != "bucket.s3.eu-west-3.amazonaws.com" || !isSignedAsSent(r, "of-the-role") {
				t.Errorf("asked %s with %v", r.URL, r.Header)
			}
			answerAll(w, r)
		})
		b, err := openBucket("bucket/shop", S3{Endpoint: "https://s3.eu-west-3.amazonaws.com", IAM: true}, server)
		if err != nil {
			t.Fatal(err)
		}
		useAll(t, b)
	})
}
