package main

import (
	"crypto/rand"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"holdfast/test/kit/harness"
)

// compareAndDelete does what the script does with which phpredis releases its lock.
const compareAndDelete = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])`

// handlerScript returns the script of the shipped session handler, so that the benchmark cannot drift from it.
var handlerScript = sync.OnceValues(func() (string, error) {
	source, err := os.ReadFile(filepath.Join(harness.Root(), "examples", "php", "SessionHandler.php"))
	if err != nil {
		return "", err
	}
	match := regexp.MustCompile(`(?s)<<<'LUA'\n(.*)\n *LUA;`).FindSubmatch(source)
	if match == nil {
		return "", errors.New("SessionHandler.php has no script")
	}
	return string(match[1]), nil
})

// phpHashes are the SHA-1 hashes of both scripts. preparePHP reports a failure to read the handler's.
var phpHashes = sync.OnceValues(func() (ofPHPRedis, ofHandler string) {
	script, _ := handlerScript()
	return scriptHash(compareAndDelete), scriptHash(script)
})

func scriptHash(script string) string {
	sum := sha1.Sum([]byte(script))
	return hex.EncodeToString(sum[:])
}

// preparePHP creates the user and loads the scripts of both handlers.
func preparePHP(server *harness.Node) error {
	script, err := handlerScript()
	if err != nil {
		return err
	}
	_, first := server.Do("SCRIPT", "LOAD", script)
	_, second := server.Do("SCRIPT", "LOAD", compareAndDelete)
	_, third := server.Do("ACL", "SETUSER", "php", "on", ">the-password", "~*", "+@all")
	return errors.Join(first, second, third)
}

func (s webSession) lockKey() string { return s.key + "_LOCK" }

func (s webSession) lock(token string) exchange {
	return exchange{args: []string{"SET", s.lockKey(), token, "NX", "EX", "20"}, writes: true, valid: isOK}
}

// phpredis is a page with the extension's own handler, which checks its lock before it saves.
func phpredis(s webSession) []exchange {
	token := rand.Text()
	hash, _ := phpHashes()
	check := exchange{args: []string{"GET", s.lockKey()}, valid: func(reply any) bool { return reply == token }}
	unlock := exchange{args: []string{"EVALSHA", hash, "1", s.lockKey(), token}, writes: true, valid: isOne}
	return []exchange{s.lock(token), s.get(), check, s.set(), unlock}
}

// phpHandler is a page with examples/php/SessionHandler.php, except for HOLDLOCKS, which Redis lacks and an agent answers itself.
func phpHandler(s webSession) []exchange {
	token := rand.Text()
	_, hash := phpHashes()
	lock, get := s.lock(token), s.get()
	lock.pipelined, get.pipelined = true, true
	ttl := exchange{args: []string{"PTTL", s.key}, valid: func(reply any) bool { return reply != int64(-2) }}
	save := exchange{args: []string{"EVALSHA", hash, "2", s.lockKey(), s.key, token, "SET", s.value(), "EX", ttlSeconds, "XX"}, writes: true, valid: isOK}
	return []exchange{lock, get, ttl, save}
}

// logInAsPHP names a user of its own, so that the other loads need no password.
var logInAsPHP = exchange{args: []string{"AUTH", "php", "the-password"}, valid: isOK}

// phpPage logs in on a new connection, as PHP-FPM does for each page, and runs the page's commands.
func phpPage(addr string, commands []exchange) error {
	conn, err := harness.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := connection{conn: conn}
	return c.converse(append([]exchange{logInAsPHP}, commands...))
}
