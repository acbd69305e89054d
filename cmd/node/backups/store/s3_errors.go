package store

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// operation is the kind of an S3 request, by the name of the IAM action that it needs.
type operation string

const (
	opPut    operation = "s3:PutObject"
	opGet    operation = "s3:GetObject"
	opList   operation = "s3:ListBucket"
	opRemove operation = "s3:DeleteObject"
)

// refusal is an error response of S3. It omits the server's message, which may echo the request, including its token.
type refusal struct {
	status int
	code   string
	advice string // the likely causes; may be empty
}

func (r refusal) Error() string {
	text := fmt.Sprintf("S3 answers %d %.64q", r.status, r.code)
	if r.advice != "" {
		text += " (" + r.advice + ")"
	}
	return text
}

// rejectsCredentials reports whether the server has found the credentials invalid, rather than lacking a permission.
func (r refusal) rejectsCredentials() bool {
	return slices.Contains([]string{"InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken"}, r.code)
}

// explain turns an S3 error response into a refusal, or into fs.ErrNotExist for a missing object.
func (b *bucket) explain(op operation, err error) error {
	var answer minio.ErrorResponse
	switch {
	case !errors.As(err, &answer) || answer.StatusCode == 0:
		return err
	case answer.Code == minio.NoSuchKey:
		return fs.ErrNotExist
	case answer.StatusCode == http.StatusMovedPermanently:
		return errors.New("S3 answers 301, so the bucket is at another endpoint")
	}
	r := refusal{status: answer.StatusCode, code: answer.Code}
	switch {
	case r.rejectsCredentials():
		r.advice = "the credentials are wrong or have expired"
	case r.code == "RequestTimeTooSkewed":
		r.advice = "this host's clock is wrong"
	case r.status == http.StatusForbidden:
		r.advice = "the credentials may lack " + string(op) + b.encryptionAdvice(op)
	}
	return r
}

// encryptionAdvice returns the causes of a 403 that have to do with server-side encryption, as the end of a sentence.
func (b *bucket) encryptionAdvice(op operation) string {
	switch {
	case op == opGet:
		return ", or kms:Decrypt if the bucket uses KMS"
	case op != opPut:
		return ""
	case b.sse != nil && b.sse.Type() == encrypt.KMS:
		return ", kms:GenerateDataKey or kms:Decrypt, or the bucket may demand another backup-s3-sse or backup-s3-sse-kms-key-id"
	}
	return " or the use of the bucket's KMS key, or the bucket may demand another server-side encryption: see backup-s3-sse"
}
