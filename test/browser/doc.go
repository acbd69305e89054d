// Package browser tests the console: its API, its page in a DOM of Node.js, and all its views in Chromium.
package browser
