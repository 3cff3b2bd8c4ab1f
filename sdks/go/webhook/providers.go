package webhook

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast"
)

// GitHub verifies the header x-hub-signature-256. The delivery ID consists of x-github-delivery and a hash of the
// body. GitHub does not retry, so set [Config.Queue].
func GitHub(config Config) holdfast.Verifier {
	return HMAC(config, Scheme{
		Parse: func(r *holdfast.WebhookRequest) (Signed, error) {
			signature, ok := strings.CutPrefix(r.Header.Get("X-Hub-Signature-256"), "sha256=")
			if !ok {
				return Signed{}, malformed("x-hub-signature-256")
			}
			return Signed{Content: [][]byte{r.Body}, Signatures: []string{signature}}, nil
		},
		// GitHub does not sign its ID. Without the hash, a captured request could take the ID of another delivery.
		ID: func(r *holdfast.WebhookRequest) string {
			sum := sha256.Sum256(r.Body)
			return fmt.Sprintf("%s.%x", r.Header.Get("X-Github-Delivery"), sum[:16])
		},
	})
}

// Stripe verifies the header stripe-signature. The delivery ID is the event's ID.
func Stripe(config Config) holdfast.Verifier {
	return HMAC(config, Scheme{
		Parse: func(r *holdfast.WebhookRequest) (Signed, error) {
			items := strings.Split(r.Header.Get("Stripe-Signature"), ",")
			timestamp := append(valuesAfter("t=", items), "")[0]
			seconds, err := strconv.ParseUint(timestamp, 10, 40)
			if err != nil {
				return Signed{}, malformed("stripe-signature")
			}
			return Signed{[][]byte{[]byte(timestamp + "."), r.Body}, valuesAfter("v1=", items), time.Unix(int64(seconds), 0)}, nil
		},
		ID: func(r *holdfast.WebhookRequest) string {
			var event struct{ ID string }
			_ = json.Unmarshal(r.Body, &event) // A genuine request reaches the handler even if it is not an event.
			return event.ID
		},
	})
}

// Standard verifies the symmetric signatures of Standard Webhooks, in webhook-* or svix-* headers. The delivery ID is
// the message's ID. A secret is Base64, optionally after "whsec_".
func Standard(config Config) holdfast.Verifier {
	prefixOf := func(r *holdfast.WebhookRequest) string {
		if r.Header.Get("Webhook-Signature") == "" && r.Header.Get("Svix-Signature") != "" {
			return "svix-"
		}
		return "webhook-"
	}
	return HMAC(config, Scheme{
		Parse: func(r *holdfast.WebhookRequest) (Signed, error) {
			prefix := prefixOf(r)
			id, timestamp, list := r.Header.Get(prefix+"id"), r.Header.Get(prefix+"timestamp"), r.Header.Get(prefix+"signature")
			seconds, err := strconv.ParseUint(timestamp, 10, 40)
			if err != nil || id == "" || list == "" {
				return Signed{}, malformed(fmt.Sprintf("%sid, %[1]stimestamp or %[1]ssignature", prefix))
			}
			content := [][]byte{[]byte(id + "." + timestamp + "."), r.Body}
			return Signed{content, valuesAfter("v1,", strings.Fields(list)), time.Unix(int64(seconds), 0)}, nil
		},
		ID:              func(r *holdfast.WebhookRequest) string { return r.Header.Get(prefixOf(r) + "id") },
		DecodeSignature: base64.StdEncoding.DecodeString,
		DecodeSecret: func(secret string) ([]byte, error) {
			text := strings.TrimPrefix(strings.TrimSpace(secret), "whsec_")
			key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
			if err != nil {
				return nil, errors.New(`a secret of Standard Webhooks must be Base64, optionally after "whsec_"`)
			}
			return key, nil
		},
	})
}

func valuesAfter(prefix string, items []string) (values []string) {
	for _, item := range items {
		if value, ok := strings.CutPrefix(item, prefix); ok {
			values = append(values, value)
		}
	}
	return values
}

func malformed(header string) error {
	return holdfast.RejectWebhook("the header " + header + " is missing or malformed")
}
