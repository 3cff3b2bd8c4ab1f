package guides

import (
	"time"

	hf "holdfast"
)

func sendLetter(ctx hf.Context, tenant string, letter Message) error {
	_, err := SendMail.Send(ctx, letter, hf.Scope(tenant), hf.Priority(-5), hf.ExpireAfter(6*time.Hour))
	return err
}
