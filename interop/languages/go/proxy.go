package main

import (
	"time"

	restate "github.com/restatedev/sdk-go"
)

// A service that makes calls on behalf of its caller.

type proxyRequest struct {
	ServiceName string `json:"serviceName"`
	// Empty if the target is a plain service.
	VirtualObjectKey string `json:"virtualObjectKey,omitempty"`
	HandlerName      string `json:"handlerName"`
	// The message bytes. They may be signed, because Kotlin code writes them that way.
	Message        []int  `json:"message"`
	DelayMillis    int64  `json:"delayMillis,omitempty"`
	IdempotencyKey string `json:"idempotencyKey,omitempty"`
	Scope          string `json:"scope,omitempty"`
	LimitKey       string `json:"limitKey,omitempty"`
}

type manyCallRequest struct {
	ProxyRequest  proxyRequest `json:"proxyRequest"`
	OneWayCall    bool         `json:"oneWayCall"`
	AwaitAtTheEnd bool         `json:"awaitAtTheEnd"`
}

func proxy() restate.ServiceDefinition {
	return restate.NewService("Proxy").
		Handler("call", restate.NewServiceHandler(
			func(ctx restate.Context, request proxyRequest) ([]int, error) {
				answer, err := request.call(ctx).Response()
				return numbersOf(answer), err
			})).
		Handler("oneWayCall", restate.NewServiceHandler(
			func(ctx restate.Context, request proxyRequest) (string, error) {
				return request.send(ctx).GetInvocationId(), nil
			})).
		Handler("manyCalls", restate.NewServiceHandler(callMany))
}

// Starts all calls before it waits for any of them.
func callMany(ctx restate.Context, requests []manyCallRequest) (restate.Void, error) {
	awaited := []restate.ResponseFuture[[]byte]{}
	for _, request := range requests {
		if request.OneWayCall {
			request.ProxyRequest.send(ctx)
			continue
		}
		call := request.ProxyRequest.call(ctx)
		if request.AwaitAtTheEnd {
			awaited = append(awaited, call)
		}
	}
	for _, call := range awaited {
		if _, err := call.Response(); err != nil {
			return restate.Void{}, err
		}
	}
	return restate.Void{}, nil
}

// Makes the call. The SDK omits empty options.

func (request proxyRequest) call(ctx restate.Context) restate.ResponseFuture[[]byte] {
	return request.client(ctx).RequestFuture(bytesOf(request.Message),
		restate.WithIdempotencyKey(request.IdempotencyKey),
		restate.WithLimitKey(request.LimitKey))
}

func (request proxyRequest) send(ctx restate.Context) restate.Invocation {
	return request.client(ctx).Send(bytesOf(request.Message),
		restate.WithIdempotencyKey(request.IdempotencyKey),
		restate.WithLimitKey(request.LimitKey),
		restate.WithDelay(time.Duration(request.DelayMillis)*time.Millisecond))
}

func (request proxyRequest) client(ctx restate.Context) restate.Client[any, []byte] {
	options := []restate.ClientOption{restate.WithBinary, restate.WithScope(request.Scope)}
	if request.VirtualObjectKey == "" {
		return restate.Service[[]byte](ctx, request.ServiceName, request.HandlerName, options...)
	}
	return restate.Object[[]byte](ctx, request.ServiceName, request.VirtualObjectKey, request.HandlerName, options...)
}

func bytesOf(numbers []int) []byte {
	bytes := make([]byte, len(numbers))
	for index, number := range numbers {
		bytes[index] = byte(number)
	}
	return bytes
}

func numbersOf(bytes []byte) []int {
	numbers := make([]int, len(bytes))
	for index, one := range bytes {
		numbers[index] = int(one)
	}
	return numbers
}
