package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	hf "holdfast"
)

// A sample has the types that JSON lacks or that JavaScript rounds.
type sample struct {
	Date  time.Time      `json:"date"`
	Bytes []byte         `json:"bytes"`
	Map   map[string]int `json:"map"`
	Set   []string       `json:"set"`
	Large int64          `json:"large"`
}

var errDeclined = hf.NewError("card-declined").WithStatus(402)

func valueDefinitions() []hf.Definition {
	return []hf.Definition{
		hf.NewHandler[sample, sample]("go-values", "echo").Handle(func(_ hf.Context, s sample) (sample, error) {
			return s, nil
		}),
		hf.NewHandler[hf.Void, hf.Void]("go-values", "nothing").Handle(func(hf.Context, hf.Void) (hf.Void, error) {
			return hf.Void{}, nil
		}),
		hf.NewHandler[hf.Void, hf.Void]("go-values", "decline").Handle(func(hf.Context, hf.Void) (hf.Void, error) {
			declined := *errDeclined
			declined.Name, declined.Message = "DeclinedError", "declined"
			declined.Data = json.RawMessage(`{"account":9007199254740993}`)
			return hf.Void{}, fmt.Errorf("charge: %w", &declined)
		}),
		hf.NewHandler[hf.Void, hf.Void]("go-values", "forward").Handle(forward),
		hf.NewHandler[hf.Void, map[string]string]("go-values", "callPeer").Handle(callPeer),
	}
}

// forward fails with the error of a TypeScript callee.
func forward(ctx hf.Context, none hf.Void) (hf.Void, error) {
	return hf.NewHandler[hf.Void, hf.Void]("ts-values", "decline").Call(ctx, none)
}

// callPeer calls the TypeScript handlers, and describes what it receives.
func callPeer(ctx hf.Context, none hf.Void) (map[string]string, error) {
	s, err := hf.NewHandler[hf.Void, sample]("ts-values", "sample").Call(ctx, none)
	if err != nil {
		return nil, err
	}
	input, err := hf.NewHandler[sample, string]("ts-values", "describe").Call(ctx, s)
	if err != nil {
		return nil, err
	}
	noInput, err := hf.NewHandler[hf.Void, string]("ts-values", "describe").Call(ctx, none)
	if err != nil {
		return nil, err
	}
	noResult, err := hf.NewHandler[hf.Void, *string]("ts-values", "nothing").Call(ctx, none)
	if err != nil {
		return nil, err
	}
	var failure *hf.Error
	if _, err = forward(ctx, none); !errors.Is(err, errDeclined) || !errors.As(err, &failure) {
		return nil, hf.Terminal(fmt.Errorf("the callee was not declined: %v", err))
	}
	data, err := hf.ErrorData[map[string]int64](err)
	if err != nil {
		return nil, hf.Terminal(err)
	}
	return map[string]string{
		"result":   fmt.Sprintf("%s %v %v %v %d", s.Date.Format(time.RFC3339Nano), s.Bytes, s.Map, s.Set, s.Large),
		"input":    input,
		"noInput":  noInput,
		"noResult": fmt.Sprint(noResult),
		"failure":  fmt.Sprintf("%s %d %s %v", failure.Name, failure.Status, failure.Message, data),
	}, nil
}
