// Package program tests `holdfast drill`. It is separate from the program behind scripts/drill, so that `make test` need not
// compile go-redis.
package program
