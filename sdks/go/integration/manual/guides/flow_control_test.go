package guides

import (
	"cmp"
	"os"
	"os/exec"
	"testing"
	"time"

	hf "holdfast"
	"holdfast/hftest"
)

func TestLettersHaveAScopeALowPriorityAndAnExpiry(t *testing.T) {
	takeEffects()
	newsletter := hf.NewHandler[string, hf.Void]("letters", "newsletter")
	server := hftest.Start(t, mail, newsletter.Handle(func(ctx hf.Context, tenant string) (hf.Void, error) {
		return hf.Void{}, sendLetter(ctx, tenant, Message{To: tenant, Text: "news"})
	}))
	holdfast := func(args ...string) {
		t.Helper()
		command := exec.Command(cmp.Or(os.Getenv("HOLDFAST_BIN"), "holdfast"), args...)
		command.Env = append(os.Environ(), "HOLDFAST_ADMIN_URL="+server.AdminURL, "HOLDFAST_INGRESS_URL="+server.IngressURL)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, output)
		}
	}

	holdfast("rules", "set", "acme", "--concurrency", "0")
	hftest.SendService(server, newsletter, "acme")
	hftest.SendService(server, newsletter, "bolt")
	wantEffects(t, server, 6*time.Hour, "bolt: news")

	// The first letter has expired. A later call with the default priority overtakes the second one.
	hftest.SendService(server, newsletter, "acme")
	server.Advance(time.Minute)
	holdfast("send", "mail/send", `{"To": "acme", "Text": "receipt"}`, "--scope", "acme")
	holdfast("rules", "set", "acme", "--concurrency", "1")
	wantEffects(t, server, time.Second, "acme: receipt; acme: news")
}
