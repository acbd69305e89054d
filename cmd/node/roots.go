package main

// The image has no CA bundle, and backups to S3 need one. Mozilla's roots count only where the system has none.
import _ "golang.org/x/crypto/x509roots/fallback"
