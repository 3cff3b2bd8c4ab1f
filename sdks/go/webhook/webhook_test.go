package webhook_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/webhook"
)

const body, secret = `{"id":"evt_1"}`, "whsec_a2V5"

func sign(key, content string) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(content))
	return mac.Sum(nil)
}

func TestProviders(t *testing.T) {
	standard := "v1,AAAA v1," + base64.StdEncoding.EncodeToString(sign("key", "msg_1.1000."+body))
	sum := sha256.Sum256([]byte(body))
	for _, c := range []struct {
		provider func(webhook.Config) hf.Verifier
		header   http.Header
		id       string
		isTimed  bool
	}{
		{webhook.GitHub, http.Header{"X-Hub-Signature-256": {fmt.Sprintf("sha256=%X", sign(secret, body))}, "X-Github-Delivery": {"d"}}, fmt.Sprintf("d.%x", sum[:16]), false},
		{webhook.Stripe, http.Header{"Stripe-Signature": {fmt.Sprintf("t=1000,v1=zz,v1=%x", sign(secret, "1000."+body))}}, "evt_1", true},
		{webhook.Standard, http.Header{"Webhook-Id": {"msg_1"}, "Webhook-Timestamp": {"1000"}, "Webhook-Signature": {standard}}, "msg_1", true},
		{webhook.Standard, http.Header{"Svix-Id": {"msg_1"}, "Svix-Timestamp": {"1000"}, "Svix-Signature": {standard}}, "msg_1", true},
	} {
		check := func(what string, isGenuine bool, body string, header http.Header, seconds int64, secrets ...string) {
			request := &hf.WebhookRequest{Body: []byte(body), Header: header, ReceivedAt: time.Unix(seconds, 0)}
			id, err := c.provider(webhook.Config{Secrets: secrets}).Verify(t.Context(), request)
			if isRejected := errors.As(err, new(*hf.WebhookRejection)); isRejected == isGenuine || isGenuine && id != c.id {
				t.Errorf("%v, %s: got %q, %v", c.header, what, id, err)
			}
		}
		check("genuine", true, body, c.header, 1300, secret)
		check("rotation", true, body, c.header, 700, "bmV3", secret)
		check("another secret", false, body, c.header, 1000, "bmV3")
		check("another body", false, body+" ", c.header, 1000, secret)
		check("no header", false, body, nil, 1000, secret)
		check("late", !c.isTimed, body, c.header, 1301, secret)
		check("early", !c.isTimed, body, c.header, 699, secret)
	}
}

func TestInvalidSecretFailsAtStartup(t *testing.T) {
	for _, secrets := range [][]string{nil, {""}, {" \n"}, {secret, ""}, {"whsec_"}, {"not!base64"}} {
		verify := hf.Verify(webhook.Standard(webhook.Config{Secrets: secrets}))
		_, err := hf.NewEndpoint(hf.NewHandler[hf.Raw, hf.Void]("hooks", "h").Handle(func(hf.Context, hf.Raw) (hf.Void, error) { return hf.Void{}, nil }, verify))
		if err == nil || strings.Contains(err.Error(), "not!") {
			t.Errorf("%q: got %v", secrets, err)
		}
	}
}

func TestEmptyComputedSecretIsAFailure(t *testing.T) {
	empty := func(context.Context, *hf.WebhookRequest) ([]string, error) { return []string{""}, nil }
	request := &hf.WebhookRequest{Header: http.Header{"X-Hub-Signature-256": {fmt.Sprintf("sha256=%x", sign("", ""))}}}
	if _, err := webhook.GitHub(webhook.Config{SecretsFunc: empty}).Verify(t.Context(), request); err == nil || errors.As(err, new(*hf.WebhookRejection)) {
		t.Errorf("got %v", err)
	}
}
