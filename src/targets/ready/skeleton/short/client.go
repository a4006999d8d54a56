// Replace the HTTP calls with yours, and run `go build`. In the target file, write:
//
//	client.command = ["./client", "{ip}:{port}"]
package main

import (
	"errors"
	"io"
	"net/http"
	"strings"
)

func main() { ServeKeys(get, put) }

// get returns nil if the key is missing.
func get(server, key string) (*string, error) { return send("GET", server, key, "") }

func put(server, key, value string) error {
	_, err := send("PUT", server, key, value)
	return err
}

func send(method, server, key, value string) (*string, error) {
	request, _ := http.NewRequest(method, "http://"+server+"/kv/"+key, strings.NewReader(value))
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch text := string(body); {
	case response.StatusCode == 200:
		return &text, err
	case response.StatusCode == 404 && method == "GET":
		return nil, nil
	case response.StatusCode == 421:
		return nil, NotLeader(text) // The leader's address, or "" if the store names none.
	default:
		return nil, errors.New(text)
	}
}
