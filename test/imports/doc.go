// Package imports tests `holdfast import` with real servers of Redis, Valkey and MongoDB.
package imports
