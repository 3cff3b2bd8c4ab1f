// This program runs in the test of the Dockerfile. Its step waits for an HTTP response, and returns the user ID.
package main

import (
	"context"
	"log"
	"net/http"
	"os"

	hf "holdfast"
)

func fetch(ctx hf.Context, url string) (int, error) {
	return hf.Run(ctx, "fetch", func(ctx context.Context) (int, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return 0, err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0, err
		}
		return os.Getuid(), response.Body.Close()
	})
}

func main() {
	endpoint, err := hf.NewEndpoint(hf.NewHandler[string, int]("container", "fetch").Handle(fetch))
	if err == nil {
		err = serveEndpoint(endpoint)
	}
	if err != nil {
		log.Fatal(err)
	}
}
