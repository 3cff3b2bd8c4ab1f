package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	hf "holdfast"
)

// requestTime ends a request to a region that drops packets. The step is then retried.
const requestTime = 10 * time.Second

// Platform calls the API of the regions. Replace it with your own, in which every method must be safe to repeat.
type Platform struct {
	Client *http.Client
	// URL contains "REGION" in place of a region's name.
	URL string
}

// The first region has the image registry.
func (p Platform) PushImage(ctx context.Context, image string) error {
	return p.request(ctx, http.MethodPut, regions[0], "/images/"+image)
}

func (p Platform) DeleteImage(ctx context.Context, image string) error {
	return p.request(ctx, http.MethodDelete, regions[0], "/images/"+image)
}

func (p Platform) Start(ctx context.Context, instance Instance) error {
	return p.request(ctx, http.MethodPut, instance.Region, "/instances/"+instance.Image)
}

func (p Platform) CheckHealth(ctx context.Context, instance Instance) error {
	return p.request(ctx, http.MethodGet, instance.Region, "/instances/"+instance.Image)
}

func (p Platform) Stop(ctx context.Context, instance Instance) error {
	return p.request(ctx, http.MethodDelete, instance.Region, "/instances/"+instance.Image)
}

func (p Platform) request(ctx context.Context, method, region, path string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, strings.ReplaceAll(p.URL, "REGION", region)+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Idempotency-Key", hf.IdempotencyKey(ctx))
	// A request that timed out can arrive after its undo. This header lets the region ignore it.
	request.Header.Set("Undoes-Key", hf.StepKey(ctx))
	response, err := p.Client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, 500))
	err = fmt.Errorf("region %s: %s: %s", region, response.Status, strings.TrimSpace(string(text)))
	if response.StatusCode == http.StatusUnprocessableEntity {
		return hf.Terminal(err)
	}
	return err
}
