// Package browser tests the console: its API, and its pages in Chromium.
package browser
