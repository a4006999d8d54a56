// A starter client for the workloads register and key-value. Replace the Redis calls with your
// store's calls, and run `go build`. Only read and write are required.
//
//	client = { command = ["./client", "{ip}:{port}"] }
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
)

const cas = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end"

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

// Keys and values are numbers in the workload register, and strings in key-value.
func (s store) Call(request Request) (any, error) {
	if request.Name != "" {
		return call[string](s, request, request.Name)
	}
	result, err := call[int64](s, request, request.Key)
	if text, ok := result.(string); ok && request.F == "read" {
		return strconv.ParseInt(text, 10, 64)
	}
	return result, err
}

func call[T any](s store, request Request, key T) (any, error) {
	switch request.F {
	case "read":
		return s.send("GET", key)
	case "write":
		return nil, s.update("SET", key, Value[T](request))
	case "cas":
		values := Value[[2]T](request)
		return nil, s.update("EVAL", cas, 1, key, values[0], values[1])
	case "delete":
		return nil, s.update("DEL", key)
	case "put-if-absent":
		return nil, s.update("SET", key, Value[T](request), "NX")
	case "put-with-ttl":
		pair := Value[[2]any](request)
		return nil, s.update("SET", key, pair[0], "EX", pair[1])
	case "scan":
		bounds := Value[[2]string](request)
		return s.scan(bounds[0], bounds[1])
	}
	return nil, Declined("unsupported: the client has no operation " + request.F)
}

func (s store) update(words ...any) error {
	reply, err := s.send(words...)
	if err == nil && reply == nil {
		return Declined("the condition was false")
	}
	return err
}

func (s store) scan(from, to string) (any, error) {
	keys, err := s.send("KEYS", "*")
	if err != nil {
		return nil, Unavailable(err.Error())
	}
	rows := map[string]any{}
	for _, key := range keys.([]any) {
		if key := key.(string); from <= key && key < to {
			if value, err := s.send("GET", key); err != nil {
				return nil, Unavailable(err.Error())
			} else if value != nil {
				rows[key] = value
			}
		}
	}
	return rows, nil
}

func (s store) send(words ...any) (any, error) {
	command := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text := fmt.Sprint(word)
		command += fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	}
	if _, err := io.WriteString(s, command); err != nil {
		return nil, err
	}
	return s.reply()
}

// reply returns nil, a string or a list of replies.
func (s store) reply() (any, error) {
	line, err := s.replies.ReadString('\n')
	if err != nil {
		return nil, err
	}
	kind, rest := line[0], strings.TrimSpace(line[1:])
	if kind == '-' {
		return nil, errors.New(rest)
	} else if kind != '$' && kind != '*' {
		return rest, nil
	}
	length, err := strconv.Atoi(rest)
	if err != nil || length < 0 {
		return nil, err
	} else if kind == '$' {
		text := make([]byte, length+len("\r\n"))
		if _, err := io.ReadFull(s.replies, text); err != nil {
			return nil, err
		}
		return string(text[:length]), nil
	}
	items := make([]any, length)
	for at := range items {
		if items[at], err = s.reply(); err != nil {
			return nil, err
		}
	}
	return items, nil
}
