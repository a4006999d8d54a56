// A starter client for the register workload. Replace the Redis calls with your store's calls, and
// run `go build`.
//
//	client = { command = ["./client", "{ip}:{port}"] }
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
)

const (
	null = "$-1"
	cas  = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end"
)

type store struct {
	net.Conn
	replies *bufio.Reader
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: client HOST:PORT")
	}
	Serve(func() (Client, error) {
		// No timeout is needed: faultbench restarts a client that exceeds --op-timeout.
		conn, err := net.Dial("tcp", os.Args[1])
		if err != nil {
			return nil, err
		}
		return store{conn, bufio.NewReader(conn)}, nil
	})
}

func (s store) Call(request Request) (any, error) {
	switch request.F {
	case "read":
		reply, err := s.send("GET %d", request.Key)
		if err != nil || reply == null {
			return nil, err
		}
		return strconv.ParseInt(reply, 10, 64)
	case "write":
		_, err := s.send("SET %d %d", request.Key, Value[int64](request))
		return nil, err
	case "cas":
		values := Value[[2]int64](request)
		reply, err := s.send("EVAL %q 1 %d %d %d", cas, request.Key, values[0], values[1])
		if err == nil && reply == null {
			return nil, Declined("the register holds another value")
		}
		return nil, err
	}
	return nil, Declined("unsupported: the client has no operation " + request.F)
}

func (s store) send(format string, arguments ...any) (string, error) {
	if _, err := fmt.Fprintf(s, format+"\r\n", arguments...); err != nil {
		return "", err
	}
	reply, err := s.line()
	switch {
	case err != nil:
		return "", err
	case strings.HasPrefix(reply, "-"):
		return "", errors.New(reply)
	case strings.HasPrefix(reply, "$") && reply != null:
		return s.line()
	}
	return reply, nil
}

func (s store) line() (string, error) {
	line, err := s.replies.ReadString('\n')
	return strings.TrimSpace(line), err
}
