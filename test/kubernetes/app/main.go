// App is the program of the test's own image. Without an argument it only waits, as a pod's sandbox does. With an
// address it relays connections from there to the pod's agent, which listens on loopback.
package main

import (
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	if len(os.Args) > 1 {
		go serve(os.Args[1])
	}
	<-stop
}

func serve(address string) {
	listener, err := net.Listen("tcp", address)
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil {
			go relay(client)
		}
	}
	log.Fatal(err)
}

func relay(client net.Conn) {
	defer client.Close()
	agent, err := net.Dial("tcp", "127.0.0.1:6379")
	if err != nil {
		log.Print(err)
		return
	}
	go func() {
		io.Copy(agent, client)
		agent.Close()
	}()
	io.Copy(client, agent)
}
