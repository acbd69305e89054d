// Package detection tests the plans of session detection on generated applications, without processes.
package detection
