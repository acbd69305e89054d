package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// partBytes is the size of one part of a multipart upload, which is buffered in memory. S3 allows 10,000 parts, so a
// backup can have up to 78 GiB.
const partBytes = 8 << 20

// bucket is a Store under a key prefix in an S3 bucket.
type bucket struct {
	name   string
	prefix string // key prefix; either "" or ending with a slash

	endpoint    *url.URL
	options     minio.Options // client options; Creds is nil if no credentials are configured
	fixedRegion bool
	client      atomic.Pointer[regional]
	sse         encrypt.ServerSide // nil unless uploads ask for server-side encryption
	keysFile    *keysFile          // nil unless the credentials come from a file
}

// regional is an S3 client together with the region for which it signs requests. If region is "", the client uses the
// region that the server reports.
type regional struct {
	*minio.Client
	region string
}

var lookups = map[string]minio.BucketLookupType{"path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS}

// openBucket returns the store for a location of the form BUCKET/PREFIX. Missing credentials are reported only when the
// store is used, because a node that is already a member may still have restore-from set without them. transport is nil
// except in tests.
func openBucket(location string, s3 S3, transport http.RoundTripper) (*bucket, error) {
	if s3.KeysFile == "" {
		return newBucket(location, s3, ambientCredentials(s3), transport)
	}
	file, err := openKeysFile(s3.KeysFile, s3.Log)
	if err != nil {
		return nil, fmt.Errorf("backup-s3-keys-file: %w", err)
	}
	b, err := newBucket(location, s3, credentials.New(file), transport)
	if err != nil {
		return nil, err
	}
	b.keysFile = file
	file.try = func(ctx context.Context, keys credentials.Value) error {
		trial, err := newBucket(location, s3, static(keys), transport)
		if err == nil {
			_, err = trial.List(ctx, "no-such-folder/", "")
		}
		return err
	}
	return b, nil
}

func newBucket(location string, s3 S3, creds *credentials.Credentials, transport http.RoundTripper) (*bucket, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if s3utils.CheckValidBucketName(name) != nil || strings.Contains(name, ":") || strings.ContainsAny(location, "@?#\r\n") {
		return nil, errors.New("want s3://BUCKET/PREFIX, without credentials, host or query")
	}
	b := &bucket{name: name, fixedRegion: s3.Region != ""}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		b.prefix = prefix + "/"
	}
	errEndpoint := errors.New("backup-s3-endpoint: want https://HOST[:PORT] or http://HOST[:PORT], without credentials or a path")
	u, err := url.Parse(cmp.Or(s3.Endpoint, "https://s3.amazonaws.com"))
	if err != nil || !isEndpoint(u) {
		return nil, errEndpoint
	}
	b.sse, err = serverSideEncryption(s3)
	if err != nil {
		return nil, err
	}
	b.endpoint = u
	b.options = minio.Options{
		Creds:        creds,
		Secure:       u.Scheme == "https",
		MaxRetries:   3,
		BucketLookup: lookups[s3.Addressing],
		Transport:    transport,
	}
	if s3.Endpoint != "" && s3utils.IsAmazonEndpoint(*u) {
		if err := b.pin(); err != nil {
			return nil, err
		}
	}
	if err := b.signFor(cmp.Or(s3.Region, s3utils.GetRegionFromURL(*u), variable("AWS_REGION"))); err != nil {
		return nil, errEndpoint
	}
	return b, nil
}

// serverSideEncryption returns the encryption that uploads ask the server for, or nil for none.
func serverSideEncryption(s3 S3) (encrypt.ServerSide, error) {
	switch {
	case s3.SSE == "aws:kms":
		return encrypt.NewSSEKMS(s3.KMSKeyID, nil)
	case s3.KMSKeyID != "":
		return nil, errors.New("backup-s3-sse-kms-key-id needs backup-s3-sse aws:kms")
	case s3.SSE == "AES256":
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

func isEndpoint(u *url.URL) bool {
	onlyHost := u.User == nil && strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.Fragment == ""
	return onlyHost && (u.Scheme == "https" || u.Scheme == "http")
}

func (b *bucket) signFor(region string) error {
	options := b.options
	options.Region = region
	client, err := minio.New(b.endpoint.Host, &options)
	if err != nil {
		return err
	}
	if _, isPinned := options.Transport.(pinned); isPinned {
		// minio-go picks the AWS host name itself. Make it pick the configured host where that is one of the usual
		// names, so that requests need no rewriting and errors quote the right host.
		client.SetS3EnableDualstack(strings.Contains(b.endpoint.Host, "dualstack"))
	}
	b.client.Store(&regional{client, region})
	return nil
}

var regionName = regexp.MustCompile(`^[\w-]{1,64}$`)

// call runs request with the current client. The client may sign for the wrong region, because AWS_REGION names this
// machine's region and not the bucket's. If the server names another region and none was configured explicitly, later
// requests use that region, and this request is retried there unless it is an upload, whose content is consumed.
func (b *bucket) call(ctx context.Context, op operation, request func(*minio.Client) error) error {
	if b.options.Creds == nil {
		return ErrNoCredentials
	}
	if b.keysFile != nil {
		b.keysFile.reread(ctx)
	}
	client := b.client.Load()
	err := request(client.Client)
	answer := minio.ToErrorResponse(err)
	isElsewhere := client.region != "" && answer.Region != client.region && regionName.MatchString(answer.Region)
	if !isElsewhere || answer.Code == minio.NoSuchKey {
		return b.explain(op, err)
	}
	if b.fixedRegion {
		return fmt.Errorf("%w, and says that the bucket is in the region %s: see backup-s3-region", b.explain(op, err), answer.Region)
	}
	signErr := b.signFor(answer.Region)
	if signErr == nil && op != opPut {
		err = request(b.client.Load().Client)
	}
	return b.explain(op, err)
}

func (b *bucket) Address(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b *bucket) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	return b.call(ctx, opPut, func(c *minio.Client) error {
		// Send an MD5 instead of chunked signatures: not every server decodes those signatures, and buckets with Object
		// Lock require the MD5. Google Cloud Storage is the exception for a file of unknown size, because it receives
		// the file in a single request, so the MD5 cannot be computed in advance.
		md5 := size >= 0 || !s3utils.IsGoogleEndpoint(*c.EndpointURL())
		_, err := c.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{
			PartSize: partBytes, SendContentMd5: md5, DisableContentSha256: true, ContentType: "application/octet-stream",
			ServerSideEncryption: b.sse})
		return err
	})
}

func (b *bucket) Get(ctx context.Context, name string) (body io.ReadCloser, err error) {
	err = b.call(ctx, opGet, func(c *minio.Client) (err error) {
		body, _, _, err = minio.Core{Client: c}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		return err
	})
	return body, err
}

func (b *bucket) List(ctx context.Context, folder, after string) (names []string, err error) {
	options := minio.ListObjectsOptions{Prefix: b.prefix + folder}
	if after != "" {
		options.StartAfter = b.prefix + after
	}
	err = b.call(ctx, opList, func(c *minio.Client) error {
		names = nil
		for object := range c.ListObjectsIter(ctx, b.name, options) {
			if object.Err != nil {
				return object.Err
			}
			if name := strings.TrimPrefix(object.Key, b.prefix); name > after {
				names = append(names, name)
			}
		}
		return ctx.Err() // the iterator may stop without an error when ctx is canceled
	})
	return names, err
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	err := b.call(ctx, opRemove, func(c *minio.Client) error {
		return c.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
