package guides

import (
	"os"

	hf "holdfast"
	"holdfast/ingress"
)

func newEncryptedEndpoint(definitions ...hf.Definition) (*hf.Endpoint, error) {
	keys, err := hf.ParseKeyring(os.Getenv("ENCRYPTION_KEYS")) // "2026-11:BASE64,2026-05:BASE64"
	if err != nil {
		return nil, err
	}
	return hf.NewEndpoint(append(definitions, hf.Encrypt(keys))...)
}

func newEncryptedClient(url string, keys *hf.Keyring) (*ingress.Client, error) {
	return ingress.New(url, ingress.Encrypt(keys))
}
