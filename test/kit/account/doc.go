// Package account lets a test that runs as root on Linux act as another account.
package account
