// Package release builds the files of a release, and tests the archive, the packages and the image as users install them.
package release
