// Package webhook verifies the HMAC signatures of webhook providers. Pass a verifier to [holdfast.Verify]. Use [HMAC]
// for a provider that has no function here.
package webhook

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"strings"
	"time"

	"holdfast"
)

// Config configures a verifier. Set either Secrets or SecretsFunc.
type Config struct {
	// Secrets holds the signing secret, or several during a rotation. If one is missing or empty,
	// [holdfast.NewEndpoint] fails.
	Secrets []string
	// SecretsFunc returns the secrets for each request, for example by its key. If it fails or returns an empty
	// secret, the server responds with 503 or queues the request.
	SecretsFunc func(context.Context, *holdfast.WebhookRequest) ([]string, error)
	// Tolerance is how far a signed timestamp may be from the request's arrival. The default is five minutes.
	Tolerance time.Duration
	// Queue sets [holdfast.Verifier.Queue].
	Queue bool
}

// Scheme describes how a provider signs its requests. Only Parse is required.
type Scheme struct {
	// Parse extracts what is to be verified. It rejects a malformed request with [holdfast.RejectWebhook].
	Parse func(*holdfast.WebhookRequest) (Signed, error)
	// ID returns the delivery ID of a verified request. Take it from signed content.
	ID func(*holdfast.WebhookRequest) string
	// Hash is [sha256.New] by default.
	Hash func() hash.Hash
	// DecodeSignature is [hex.DecodeString] by default.
	DecodeSignature func(string) ([]byte, error)
	// DecodeSecret returns the key for a secret. By default, the key is the secret's text.
	DecodeSecret func(string) ([]byte, error)
}

// Signed is what a request claims.
type Signed struct {
	Content    [][]byte  // the signed content, in parts
	Signatures []string  // of which one must match
	SentAt     time.Time // a timestamp that is part of Content, or zero if the provider signs none
}

// HMAC returns a verifier that accepts a request if one of its signatures matches one of the secrets. It compares in
// constant time.
func HMAC(config Config, scheme Scheme) holdfast.Verifier {
	var fixedKeys [][]byte
	var err error
	switch {
	case scheme.Parse == nil:
		err = errors.New("the Scheme has no Parse function; set one")
	case config.Tolerance < 0:
		err = errors.New("the tolerance is negative; use zero for the default")
	case config.SecretsFunc == nil:
		fixedKeys, err = scheme.keys(config.Secrets)
	case config.Secrets != nil:
		err = errors.New("both Secrets and SecretsFunc are set; remove one")
	}
	if err != nil {
		return holdfast.Verifier{Err: fmt.Errorf("webhook: %w", err)}
	}
	if scheme.Hash == nil {
		scheme.Hash = sha256.New
	}
	if scheme.DecodeSignature == nil {
		scheme.DecodeSignature = hex.DecodeString
	}
	verify := func(ctx context.Context, r *holdfast.WebhookRequest) (string, error) {
		signed, err := scheme.Parse(r)
		keys := fixedKeys
		if err == nil && config.SecretsFunc != nil {
			var secrets []string
			if secrets, err = config.SecretsFunc(ctx, r); err == nil {
				keys, err = scheme.keys(secrets)
			}
		}
		switch {
		case err != nil:
			return "", err
		case !scheme.matches(keys, signed):
			return "", holdfast.RejectWebhook("the signature does not match")
		case !signed.SentAt.IsZero() && r.ReceivedAt.Sub(signed.SentAt).Abs() > cmp.Or(config.Tolerance, 5*time.Minute):
			return "", holdfast.RejectWebhook("the timestamp is too far from the server's time. " +
				"Check the clocks of the sender and the server, or increase the verifier's tolerance")
		case scheme.ID == nil:
			return "", nil
		}
		return scheme.ID(r), nil
	}
	return holdfast.Verifier{Verify: verify, Queue: config.Queue}
}

var errSecretEmpty = errors.New("a secret is missing or empty; pass the provider's signing secret, and check that its environment variable is set")

func (s Scheme) keys(secrets []string) (keys [][]byte, err error) {
	for _, secret := range secrets {
		key := []byte(secret)
		if s.DecodeSecret != nil {
			if key, err = s.DecodeSecret(secret); err != nil {
				return nil, err
			}
		}
		if len(key) == 0 || strings.TrimSpace(secret) == "" {
			return nil, errSecretEmpty
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errSecretEmpty
	}
	return keys, nil
}

// matches hashes the content once per key, and not per signature, because the sender chooses their number.
func (s Scheme) matches(keys [][]byte, signed Signed) (ok bool) {
	for _, key := range keys {
		mac := hmac.New(s.Hash, key)
		for _, part := range signed.Content {
			mac.Write(part)
		}
		expected := mac.Sum(nil)
		for _, text := range signed.Signatures {
			if signature, err := s.DecodeSignature(text); err == nil && hmac.Equal(expected, signature) {
				ok = true
			}
		}
	}
	return ok
}
