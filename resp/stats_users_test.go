package resp

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/fsm"
	"holdfast/test/kit/wait"
)

func loadOfUser(s *Server, name string) UserLoad {
	for _, load := range s.LoadByUser() {
		if load.User == name {
			return load
		}
	}
	return UserLoad{}
}

func TestLoadByUser(t *testing.T) {
	cfg := DefaultConfig()
	cfg.RequirePass = "root"
	s, address := serve(t, cfg, newMemoryStore())
	dial(t, address).do("GET", "of a stranger")
	dial(t, address).do("AUTH", "wrong")
	if loads := s.LoadByUser(); len(loads) > 0 {
		t.Errorf("before any login the load is %v", loads)
	}
	admin := dial(t, address)
	admin.want("+OK\r\n", "AUTH", "root")
	admin.want("+OK\r\n", "ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all")
	admin.want("+OK\r\n", "ACL", "SETUSER", "blog", "on", ">pw", "~*", "+@all")

	pipeline := [][]string{
		{"AUTH", "shop", "pw"}, {"SET", "k", strings.Repeat("v", 1000)}, {"GET", "k"}, {"PING"},
		{"MULTI"}, {"GET", "k"}, {"ECHO", "x"}, {"EXEC"}, {"BLPOP", "none", "0.001"}, {"EVAL", "return redis.call('get', 'k')", "0"},
	}
	shop, sent := dial(t, address), ""
	for _, args := range pipeline {
		sent += command(args...)
	}
	shop.send(sent)
	want := UserLoad{User: "shop", Commands: int64(len(pipeline)), InputBytes: int64(len(sent))}
	for range pipeline {
		want.OutputBytes += int64(len(shop.reply()))
	}
	admin.want("+OK\r\n", "CONFIG", "RESETSTAT")
	wait.For(t, func() error {
		if got := s.LoadByUser()[0]; got != want {
			return fmt.Errorf("the highest load is %+v, want %+v", got, want)
		}
		return nil
	})

	agent := dialAgent(t, address, "blog", "pw")
	before := loadOfUser(s, "blog")
	agent.write(fsm.Request{Calls: callsOfLines("SET a 1")}, fsm.Request{Calls: callsOfLines("INCR a", "INCR a"), Multi: true})
	agent.read("GET a", "GET k")
	if got := loadOfUser(s, "blog").Since(before); got.Commands != 5 || got.InputBytes == 0 {
		t.Errorf("5 commands through an agent count as %+v", got)
	}
}

func TestLoadOfDeletedUsersIsForgotten(t *testing.T) {
	s, address := serve(t, DefaultConfig(), newMemoryStore())
	admin := dial(t, address)
	for i := range 50 {
		name := fmt.Sprint("user", i)
		admin.want("+OK\r\n", "ACL", "SETUSER", name, "on", "nopass")
		dial(t, address).want("+OK\r\n", "AUTH", name, "any")
		admin.want(":1\r\n", "ACL", "DELUSER", name)
	}
	s.stats.users.mu.Lock()
	held := len(s.stats.users.byName)
	s.stats.users.mu.Unlock()
	if loads := s.LoadByUser(); held > 5 || len(loads) != 1 {
		t.Errorf("the server held counters for %d users, and shows %v", held, loads)
	}
}
