// A service that reports its version and location. With the argument "migrate", it runs its release command instead.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	version, err := os.ReadFile("/version")
	if err != nil {
		log.Fatal(err)
	}
	if len(os.Args) > 1 && os.Args[1] == "migrate" {
		log.Printf("migrated to version %s", version)
		return
	}
	pod, _ := os.Hostname()
	answer := map[string]string{"version": string(version), "region": os.Getenv("REGION"), "pod": pod}
	server := http.Server{Addr: ":" + os.Getenv("PORT")}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(answer) })
	ending, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-ending.Done()
	server.Shutdown(context.Background())
}
