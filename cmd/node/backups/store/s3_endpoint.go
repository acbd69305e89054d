package store

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// Server returns the canonical name of a store's S3 server, or "" for a directory. Every AWS endpoint yields "AWS",
// because they all serve the same buckets.
func Server(s Store) string {
	b, isBucket := s.(*bucket)
	switch {
	case !isBucket:
		return ""
	case s3utils.IsAmazonEndpoint(*b.endpoint):
		return "AWS"
	}
	return hostOf(b.endpoint)
}

// hostOf returns an endpoint's host in lower case, with the port unless it is the scheme's default.
func hostOf(endpoint *url.URL) string {
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	return strings.ToLower(strings.TrimSuffix(endpoint.Host, defaultPorts[endpoint.Scheme]))
}

// pinned is an HTTP transport that sends a bucket's requests to the AWS endpoint that the operator has configured.
// minio-go replaces an AWS host with a host from its own table, without the port: the host of the signing region, or of
// us-east-1 if it does not know that region. No option prevents this, and private DNS or an egress allowlist may cover
// only the configured host.
type pinned struct {
	bucket *bucket
	next   http.RoundTripper
}

// pin wraps the bucket's HTTP transport in pinned, so that requests go to the configured AWS endpoint.
func (b *bucket) pin() (err error) {
	next := b.options.Transport
	if next == nil {
		next, err = minio.DefaultTransport(b.options.Secure)
	}
	b.options.Transport = pinned{b, next}
	return err
}

// signatureScope captures the region and the service in an AWS Signature Version 4 Authorization header.
var signatureScope = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=.*/([^/]*)/([^/]*)/aws4_request,`)

var errDirectoryBucket = errors.New("backup-s3-endpoint: a directory bucket of S3 Express is not at this endpoint")

func (p pinned) RoundTrip(r *http.Request) (*http.Response, error) {
	host := hostOf(p.bucket.endpoint)
	virtualHost := p.bucket.name + "." + host
	scope := signatureScope.FindStringSubmatch(r.Header.Get("Authorization"))
	if scope == nil || r.URL.Host == host || r.URL.Host == virtualHost {
		// Pass on requests that already have the configured host, and unsigned requests, which fetch the credentials of
		// an IAM role.
		return p.next.RoundTrip(r)
	}
	if strings.HasPrefix(r.URL.Host, p.bucket.name+".s3") { // virtual-hosted style; all hosts in minio-go's table begin with s3
		host = virtualHost
	}
	moved, err := p.move(r, host, scope[1], scope[2])
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	return p.next.RoundTrip(moved)
}

// move returns a copy of a request, readdressed to host. It signs the copy again, because the signature covers the
// host.
func (p pinned) move(r *http.Request, host, region, service string) (*http.Request, error) {
	if service != signer.ServiceTypeS3 {
		return nil, errDirectoryBucket
	}
	keys, err := p.bucket.options.Creds.GetWithContext(p.bucket.client.Load().CredContext())
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL.Host, r.Host = host, host
	return signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region), nil
}
