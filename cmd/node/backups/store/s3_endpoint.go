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

// Server returns the S3 server of a store in one spelling, or "" for a directory. All endpoints of AWS have the same buckets.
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

// hostOf returns an endpoint's host, with its port unless that is the scheme's.
func hostOf(endpoint *url.URL) string {
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	return strings.ToLower(strings.TrimSuffix(endpoint.Host, defaultPorts[endpoint.Scheme]))
}

// pinned is a transport that sends a bucket's requests to the endpoint of AWS that the operator has named. minio-go replaces such
// a host by one from its own table: that of the region which it signs for, or of us-east-1 if it does not know that region, and
// without the port. No option prevents that, and private DNS or an egress list may cover only the named host.
type pinned struct {
	bucket *bucket
	next   http.RoundTripper
}

// pin puts pinned before the bucket's transport.
func (b *bucket) pin() (err error) {
	next := b.options.Transport
	if next == nil {
		next, err = minio.DefaultTransport(b.options.Secure)
	}
	b.options.Transport = pinned{b, next}
	return err
}

// signatureScope finds the region and the service in an Authorization header.
var signatureScope = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=.*/([^/]*)/([^/]*)/aws4_request,`)

var errDirectoryBucket = errors.New("backup-s3-endpoint: a directory bucket of S3 Express is not at this endpoint")

func (p pinned) RoundTrip(r *http.Request) (*http.Response, error) {
	host := hostOf(p.bucket.endpoint)
	virtualHost := p.bucket.name + "." + host
	scope := signatureScope.FindStringSubmatch(r.Header.Get("Authorization"))
	if scope == nil || r.URL.Host == host || r.URL.Host == virtualHost { // a request for a role's credentials is not signed
		return p.next.RoundTrip(r)
	}
	if strings.HasPrefix(r.URL.Host, p.bucket.name+".s3") { // all names in the table begin with s3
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

// move returns a request for another host. The signature covers the host, so it is made again.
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
