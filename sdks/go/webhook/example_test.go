package webhook_test

import (
	"fmt"
	"log/slog"

	hf "holdfast"
	"holdfast/webhook"
)

// Give GitHub the URL https://YOUR_INGRESS/hooks/github/send. Read the secrets from the environment.
func ExampleGitHub() {
	verifier := webhook.GitHub(webhook.Config{Secrets: []string{"new secret", "old secret"}, Queue: true})
	hook := hf.NewHandler[hf.Raw, hf.Void]("hooks", "github")
	_, err := hf.NewEndpoint(hook.Handle(func(ctx hf.Context, body hf.Raw) (hf.Void, error) {
		slog.InfoContext(ctx, "delivery", "event", ctx.Invocation().Headers["x-github-event"], "bytes", len(body))
		return hf.Void{}, nil
	}, hf.Verify(verifier)))
	fmt.Println(err)
	// Output: <nil>
}

// A provider that signs a delivery ID and the body, and sends the signature in hexadecimal.
func ExampleHMAC() {
	verifier := webhook.HMAC(webhook.Config{Secrets: []string{"secret"}}, webhook.Scheme{
		Parse: func(r *hf.WebhookRequest) (webhook.Signed, error) {
			return webhook.Signed{
				Content:    [][]byte{[]byte(r.Header.Get("X-Carrier-Id") + "\n"), r.Body},
				Signatures: r.Header.Values("X-Carrier-Signature"),
			}, nil
		},
		ID: func(r *hf.WebhookRequest) string { return r.Header.Get("X-Carrier-Id") },
	})
	fmt.Println(verifier.Err)
	// Output: <nil>
}
