// This file speaks faultbench's client protocol, and decides between ok, fail and info.
//
//	the client returns                            answer
//	no error                                      ok
//	Declined or Unavailable                       fail
//	NotLeader                                     not-leader
//	another error while connecting or reading     fail
//	another error at any other time               info
//
// Never retry a write, and disable the driver's retries: a retry can apply a write twice.

package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strconv"
)

// A Client is a connection to the store.
type Client interface {
	// Call performs one operation, and returns the value of an ok answer.
	Call(Request) (any, error)
	Close() error
}

// A Request is one operation of the workload.
type Request struct {
	ID    uint64
	F     string
	Key   int64
	Name  string // The key in the workload key-value.
	Group string // The key of the function "requests", which a workload with a grammar calls.
	Value json.RawMessage
}

// UnmarshalJSON puts a key that is a text into Name and Group.
func (request *Request) UnmarshalJSON(line []byte) error {
	type plain Request
	fields := struct {
		*plain
		Key json.RawMessage
	}{plain: (*plain)(request)}
	if err := json.Unmarshal(line, &fields); err != nil || fields.Key == nil {
		return err
	} else if fields.Key[0] == '"' {
		err := json.Unmarshal(fields.Key, &request.Name)
		request.Group = request.Name
		return err
	}
	return json.Unmarshal(fields.Key, &request.Key)
}

// Value decodes a request's value. A wrong type is a bug in the client, and ends the program.
func Value[T any](request Request) (value T) {
	if err := json.Unmarshal(request.Value, &value); err != nil {
		log.Fatalf("cannot decode the value %s of %q: %v", request.Value, request.F, err)
	}
	return value
}

// Declined means that the store processed the request and refused it, as when a compare-and-set
// does not match.
type Declined string

func (reason Declined) Error() string { return string(reason) }

// Unavailable means that the store could not process the request. The request has no effect, now
// or later, as when a transaction is interrupted before its commit.
type Unavailable string

func (reason Unavailable) Error() string { return string(reason) }

// NotLeader means that the node refused because it does not lead. It holds the leader's name or
// address, or is empty.
type NotLeader string

func (hint NotLeader) Error() string { return "not the leader" }

// ServeKeys serves the workloads register, last-write and key-value. The server is the program's
// argument. get returns nil for a missing key.
func ServeKeys(get func(server, key string) (*string, error), put func(server, key, value string) error) {
	if len(os.Args) != 2 {
		log.Fatal("usage: client HOST:PORT")
	}
	Serve(func() (Client, error) { return keys{get, put}, nil })
}

type keys struct {
	get func(server, key string) (*string, error)
	put func(server, key, value string) error
}

func (keys) Close() error { return nil }

// Workloads whose keys are numbers also have numbers as values.
func (k keys) Call(request Request) (any, error) {
	server, key, hasNumbers := os.Args[1], request.Name, request.Name == ""
	if hasNumbers {
		key = strconv.FormatInt(request.Key, 10)
	}
	switch {
	case request.F == "write" && hasNumbers:
		return nil, k.put(server, key, string(request.Value))
	case request.F == "write":
		return nil, k.put(server, key, Value[string](request))
	case request.F != "read":
		return nil, Declined("unsupported: the client has no operation " + request.F)
	}
	text, err := k.get(server, key)
	if err == nil && text != nil && hasNumbers {
		if number, err := strconv.ParseInt(*text, 10, 64); err == nil {
			return number, nil
		}
	}
	return text, err
}

// Serve answers requests until stdin is closed. After any error except Declined and NotLeader, Serve
// closes the client and connects again, so that a delayed response is not matched to the next
// request.
func Serve(connect func() (Client, error)) {
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	// A stray fmt.Println must not be mistaken for an answer.
	os.Stdout = os.Stderr
	current := session{connect: connect}
	for {
		var request Request
		if err := requests.Decode(&request); err == io.EOF {
			return
		} else if err != nil {
			log.Fatalf("cannot read a request: %v", err)
		}
		value, err := current.call(request)
		if err := answers.Encode(classify(request, value, err)); err != nil {
			log.Fatalf("cannot answer %q: %v", request.F, err)
		}
	}
}

type session struct {
	connect func() (Client, error)
	client  Client
}

func (s *session) call(request Request) (any, error) {
	if s.client == nil {
		client, err := s.connect()
		if err != nil {
			return nil, Unavailable(err.Error())
		}
		s.client = client
	}
	value, err := s.client.Call(request)
	if err != nil && !errors.As(err, new(Declined)) && !errors.As(err, new(NotLeader)) {
		s.client.Close()
		s.client = nil
	}
	return value, err
}

func classify(request Request, value any, err error) map[string]any {
	answer := map[string]any{"id": request.ID}
	var hint NotLeader
	switch {
	case err == nil:
		answer["type"], answer["value"] = "ok", value
	case errors.As(err, &hint):
		answer["type"] = "not-leader"
		if hint != "" {
			answer["leader"] = string(hint)
		}
	case errors.As(err, new(Declined)):
		answer["type"], answer["error"] = "fail", err.Error()
	case errors.As(err, new(Unavailable)) || onlyReads(request):
		answer["type"], answer["error"] = "fail", "unavailable: "+err.Error()
	default:
		answer["type"], answer["error"] = "info", err.Error()
	}
	return answer
}

func onlyReads(request Request) bool {
	if request.F != "txn" {
		return request.F == "read" || request.F == "inspect" || request.F == "breaker"
	}
	for _, step := range Value[[][3]any](request) {
		if step[0] != "r" {
			return false
		}
	}
	return true
}
