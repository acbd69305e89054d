package cli

import (
	"fmt"
	"strings"

	"holdfast/cmd/node/backups"
	"holdfast/cmd/node/backups/store"
)

// BackupAccess holds the flags that are needed to read or write a backup destination: the encryption key and the S3
// settings.
type BackupAccess struct {
	BackupKeyFile       string `group:"Backups" help:"Encrypt backups with the first key in this file, which holdfast backups keygen writes; all its keys decrypt. --backup-to needs a file, or none for backups in plaintext." placeholder:"FILE"`
	BackupS3Endpoint    string `group:"Backups" name:"backup-s3-endpoint" env:"HOLDFAST_BACKUP_S3_ENDPOINT" help:"Use this S3 server. Default: AWS." placeholder:"https://HOST[:PORT]"`
	BackupS3Region      string `group:"Backups" name:"backup-s3-region" env:"HOLDFAST_BACKUP_S3_REGION" help:"Sign S3 requests for this region. Default: AWS_REGION, or the bucket's." placeholder:"REGION"`
	BackupS3Addressing  string `group:"Backups" name:"backup-s3-addressing" env:"HOLDFAST_BACKUP_S3_ADDRESSING" help:"Name the bucket in the path, or with virtual in the host name. Default: auto, which is virtual at AWS, Google and Alibaba." enum:"auto,path,virtual" default:"auto" placeholder:"auto|path|virtual"`
	BackupS3KeysFile    string `group:"Backups" name:"backup-s3-keys-file" env:"HOLDFAST_BACKUP_S3_KEYS_FILE" help:"Read the S3 credentials from this file, which sets AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY as an env file does, and may be replaced at any time. Default: those variables." placeholder:"FILE"`
	BackupS3IAM         bool   `group:"Backups" name:"backup-s3-iam" env:"HOLDFAST_BACKUP_S3_IAM" help:"Get S3 credentials from STS or a metadata service."`
	BackupS3SSE         string `group:"Backups" name:"backup-s3-sse" env:"HOLDFAST_BACKUP_S3_SSE" help:"Ask for this server-side encryption in every upload, as a bucket's policy may demand. Default: no, which leaves it to the bucket." enum:"no,AES256,aws:kms" default:"no" placeholder:"no|AES256|aws:kms"`
	BackupS3SSEKMSKeyID string `group:"Backups" name:"backup-s3-sse-kms-key-id" env:"HOLDFAST_BACKUP_S3_SSE_KMS_KEY_ID" help:"With aws:kms, ask for this KMS key. Default: the key that the provider manages." placeholder:"ARN|ID"`
}

// KeyFile returns the path of the backup keys, or "" if there are none.
func (a *BackupAccess) KeyFile() string {
	if a.BackupKeyFile == backups.NoKey {
		return ""
	}
	return a.BackupKeyFile
}

// Access converts the flags for the backup key and for S3 to a backups.Access.
func (a *BackupAccess) Access() backups.Access {
	return backups.Access{KeyFile: a.KeyFile(), S3: store.S3{
		Endpoint:   a.BackupS3Endpoint,
		Region:     a.BackupS3Region,
		Addressing: a.BackupS3Addressing,
		KeysFile:   a.BackupS3KeysFile,
		IAM:        a.BackupS3IAM,
		SSE:        a.BackupS3SSE,
		KMSKeyID:   a.BackupS3SSEKMSKeyID,
	}}
}

// CheckLocation validates a backup location, and returns it with a leading ~ expanded. The location is a path, or a URL
// that package backups checks further. Credentials are refused, because logs show the location. want describes the
// expected form in the error.
func CheckLocation(value, want string) (string, error) {
	scheme, rest, isURL := strings.Cut(value, "://")
	switch {
	case otherSetting.MatchString(scheme), otherSetting.MatchString(rest), strings.ContainsAny(rest, "@?"):
		return "", fmt.Errorf("want %s, without credentials or other settings", want)
	case isURL || value == "":
		return value, nil
	}
	return expandHome(value)
}
