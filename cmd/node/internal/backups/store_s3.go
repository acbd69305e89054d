package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"holdfast/cmd/node/internal/typed"
)

// partBytes is what an upload holds in memory. S3 takes 10,000 parts, so a backup can have 78 GiB.
const partBytes = 8 << 20

// bucket is a store below a prefix in S3.
type bucket struct {
	client *minio.Client // nil without credentials
	name   string
	prefix string // "", or ends with a slash
}

var errNoCredentials = errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup-s3-iam")

// openBucket takes BUCKET/PREFIX. Missing credentials fail only its use: a member may have kept restore-from without them.
func openBucket(location string, access Access) (*bucket, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if s3utils.CheckValidBucketName(name) != nil || strings.Contains(name, ":") || strings.ContainsAny(location, "@?#\r\n") {
		return nil, errors.New("want s3://BUCKET/PREFIX, without credentials, host or query")
	}
	b := &bucket{name: name}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		b.prefix = prefix + "/"
	}
	errEndpoint := errors.New("backup-s3-endpoint: want https://HOST[:PORT] or http://HOST[:PORT], without credentials or a path")
	u, err := url.Parse(cmp.Or(access.Endpoint, "https://s3.amazonaws.com"))
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errEndpoint
	}
	creds := credentialsOf(access)
	client, err := minio.New(u.Host, &minio.Options{Creds: creds, Secure: u.Scheme == "https", MaxRetries: 3,
		Region: cmp.Or(access.Region, variable("AWS_REGION"))})
	if err != nil {
		return nil, errEndpoint
	}
	if creds != nil {
		b.client = client
	}
	return b, nil
}

func variable(name string) string { return typed.Clean(os.Getenv(name)) }

// credentialsOf returns nil if there are none. It uses no chain of providers, so nothing asks a metadata service unbidden.
func credentialsOf(access Access) *credentials.Credentials {
	if id, secret := variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"); id != "" && secret != "" {
		return credentials.NewStaticV4(id, secret, variable("AWS_SESSION_TOKEN"))
	}
	if access.IAM {
		return credentials.NewIAM("")
	}
	return nil
}

func (b *bucket) address(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b *bucket) put(ctx context.Context, name string, r io.Reader) error {
	if b.client == nil {
		return errNoCredentials
	}
	// Not every server decodes chunked signatures, and buckets with Object Lock require the MD5.
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, -1, minio.PutObjectOptions{
		PartSize: partBytes, SendContentMd5: true, DisableContentSha256: true, ContentType: "application/octet-stream"})
	return explain(err)
}

func (b *bucket) get(ctx context.Context, name string) (io.ReadCloser, error) {
	if b.client == nil {
		return nil, errNoCredentials
	}
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return body, explain(err)
}

func (b *bucket) list(ctx context.Context) (names []string, err error) {
	if b.client == nil {
		return nil, errNoCredentials
	}
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if object.Err != nil {
			return nil, explain(object.Err)
		}
		names = append(names, strings.TrimPrefix(object.Key, b.prefix))
	}
	return names, ctx.Err() // the iterator may end silently with ctx
}

func (b *bucket) remove(ctx context.Context, name string) error {
	if b.client == nil {
		return errNoCredentials
	}
	if err := explain(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// explain reduces a server's refusal to its status and code. The text may echo the request with its token.
func explain(err error) error {
	var refusal minio.ErrorResponse
	switch {
	case !errors.As(err, &refusal) || refusal.StatusCode == 0:
		return err
	case refusal.Code == minio.NoSuchKey:
		return fs.ErrNotExist
	}
	return fmt.Errorf("S3 answers %d %.64q", refusal.StatusCode, refusal.Code)
}
