// A substitute for a region. It runs nothing, and keeps its books in memory.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
)

// entry is a request. The books list those that have taken effect.
type entry struct {
	Action string `json:"action"` // the method
	Path   string `json:"path"`
}

type region struct {
	name     string
	mutex    sync.Mutex
	usedKeys map[string]bool
	exists   map[string]bool
	books    []entry
	requests []entry // including repetitions and health checks
}

func (r *region) change(_ http.ResponseWriter, request *http.Request) {
	key := request.Header.Get("Idempotency-Key")
	if key != "" && r.usedKeys[key] {
		return
	}
	r.usedKeys[key] = true
	r.usedKeys[request.Header.Get("Undoes-Key")] = true
	r.exists[request.URL.Path] = request.Method == http.MethodPut
	r.books = append(r.books, entry{request.Method, request.URL.Path})
}

func (r *region) checkHealth(response http.ResponseWriter, request *http.Request) {
	if !r.exists[request.URL.Path] {
		http.Error(response, "no such instance", http.StatusNotFound)
	} else if image := request.PathValue("image"); r.name == "ap" && strings.HasSuffix(image, "13") {
		http.Error(response, image+" crashes", http.StatusUnprocessableEntity)
	}
}

func list(entries *[]entry) http.HandlerFunc {
	return func(response http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(response).Encode(*entries); err != nil {
			log.Print(err)
		}
	}
}

func main() {
	r := &region{name: os.Getenv("REGION"), usedKeys: map[string]bool{}, exists: map[string]bool{}, books: []entry{}}
	for pattern, handle := range map[string]http.HandlerFunc{
		"PUT /{kind}/{image}":    r.change,
		"DELETE /{kind}/{image}": r.change,
		"GET /instances/{image}": r.checkHealth,
		"GET /books":             list(&r.books),
		"GET /requests":          list(&r.requests),
	} {
		http.HandleFunc(pattern, func(response http.ResponseWriter, request *http.Request) {
			r.mutex.Lock()
			defer r.mutex.Unlock()
			r.requests = append(r.requests, entry{request.Method, request.URL.Path})
			handle(response, request)
		})
	}
	log.Fatal(http.ListenAndServe(":8000", nil))
}
