// Package migrate tests `holdfast migrate`, which moves a running application in from Redis.
package migrate
