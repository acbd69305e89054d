// Package migrate tests `holdfast migrate`, which takes a running application from Redis to a cluster and back, and the imports beside it.
package migrate
