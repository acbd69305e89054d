package main

// This import embeds Mozilla's root certificates, because the container image has no CA bundle and backups to S3 need
// one. They are used only if the system has no roots.
import _ "golang.org/x/crypto/x509roots/fallback"
