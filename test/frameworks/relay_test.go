//go:build long

package frameworks

import (
	"io"
	"net"
	"testing"

	"holdfast/test/kit/harness"
)

// relay passes each connection on to one from dial, and returns its own address. If edit is not nil, it replaces each command,
// or resets the connection by returning nil.
func relay(t *testing.T, dial func() (net.Conn, error), edit func(command []string) []string) string {
	return listen(t, func(client *net.TCPConn) { passOn(client, dial, edit) })
}

// listen serves each connection to the address that it returns, until the test ends.
func listen(t *testing.T, serve func(client *net.TCPConn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(client.(*net.TCPConn))
		}
	}()
	return listener.Addr().String()
}

func passOn(client *net.TCPConn, dial func() (net.Conn, error), edit func([]string) []string) {
	defer client.Close()
	server, err := dial()
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		io.Copy(client, server)
		client.Close()
	}()
	if edit == nil {
		io.Copy(server, client)
		return
	}
	readPipelines(client, func(pipeline [][]string) bool {
		var request []byte
		defer func() { server.Write(request) }() // After an error, the copy above closes the client.
		for _, command := range pipeline {
			command = edit(command)
			if command == nil {
				client.SetLinger(0)
				client.Close()
				return false
			}
			request = harness.AppendCommand(request, command...)
		}
		return true
	})
}

// readPipelines calls handle with the commands that a client has sent together, until the connection ends or handle returns false.
func readPipelines(client net.Conn, handle func(pipeline [][]string) bool) {
	requests := harness.NewConn(client)
	var pipeline [][]string
	for {
		request, err := requests.Receive()
		if err != nil {
			return
		}
		var command []string
		for _, argument := range request.([]any) {
			command = append(command, argument.(string))
		}
		pipeline = append(pipeline, command)
		if requests.Buffered() > 0 {
			continue
		}
		if !handle(pipeline) {
			return
		}
		pipeline = nil
	}
}

// readCommands is readPipelines for one command at a time.
func readCommands(client net.Conn, handle func(command []string) bool) {
	readPipelines(client, func(pipeline [][]string) bool {
		for _, command := range pipeline {
			if !handle(command) {
				return false
			}
		}
		return true
	})
}
