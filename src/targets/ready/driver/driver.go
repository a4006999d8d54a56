// A driver for bbolt. Replace the calls of db with those of your engine.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strings"

	bolt "go.etcd.io/bbolt"
)

var (
	db             *bolt.DB
	bucket         = []byte("kv")
	errUnsupported = errors.New("unsupported")
)

// batch applies pairs of a key and a value. The value nil deletes the key.
func batch(writes [][2]*string) error {
	return db.Update(func(tx *bolt.Tx) error {
		kv, err := tx.CreateBucketIfNotExists(bucket)
		for _, write := range writes {
			if err == nil && write[1] == nil {
				err = kv.Delete([]byte(*write[0]))
			} else if err == nil {
				err = kv.Put([]byte(*write[0]), []byte(*write[1]))
			}
		}
		return err
	})
}

func view(read func(*bolt.Bucket)) error {
	return db.View(func(tx *bolt.Tx) error {
		if kv := tx.Bucket(bucket); kv != nil {
			read(kv)
		}
		return nil
	})
}

func call(f string, value json.RawMessage) (result any, err error) {
	switch f {
	case "start":
		db, err = bolt.Open(decode[string](value)+"/db", 0o600, nil)
	case "stop":
		err = db.Close()
	case "batch":
		err = batch(decode[[][2]*string](value))
	case "flush":
		err = db.Sync()
	case "get":
		err = view(func(kv *bolt.Bucket) {
			if found := kv.Get([]byte(decode[string](value))); found != nil {
				result = string(found)
			}
		})
	case "scan":
		keys := decode[[2]string](value)
		var rows [][2]string
		err = view(func(kv *bolt.Bucket) {
			cursor := kv.Cursor()
			for k, v := cursor.Seek([]byte(keys[0])); k != nil && string(k) < keys[1]; k, v = cursor.Next() {
				rows = append(rows, [2]string{string(k), string(v)})
			}
		})
		result = rows
	case "requests":
		// Each request of the workload api names another function, as in: get "a"
		var responses []any
		for _, request := range decode[[]string](value) {
			name, argument, _ := strings.Cut(request, " ")
			response, err := call(name, []byte(argument))
			if err == errUnsupported {
				response = map[string]string{"error": err.Error()}
			} else if err != nil {
				return nil, err
			}
			responses = append(responses, response)
		}
		result = responses
	default:
		err = errUnsupported
	}
	return result, err
}

func decode[T any](text json.RawMessage) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	requests := json.NewDecoder(os.Stdin)
	for {
		var request struct {
			ID    uint64
			F     string
			Value json.RawMessage
		}
		if err := requests.Decode(&request); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		value, err := call(request.F, request.Value)
		answer := map[string]any{"id": request.ID, "type": "ok", "value": value}
		if err == errUnsupported {
			answer["type"], answer["error"] = "fail", err.Error()
		} else if err != nil {
			// A batch may take effect in spite of an error.
			answer["type"], answer["error"] = "info", err.Error()
		}
		if err := json.NewEncoder(os.Stdout).Encode(answer); err != nil {
			log.Fatal(err)
		}
	}
}
