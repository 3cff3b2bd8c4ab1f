package transport

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	keyPrefix     = "publickeyv1_"
	emptyBodyHash = "47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU"

	signatureLifetimeMs = 60_000
	maxClockSkewMs      = 60_000
	// maxNonces exceeds the number of requests that one process can verify during a signature's lifetime.
	maxNonces = 1_000_000
)

var base64URL = base64.RawURLEncoding.Strict()

// signaturePattern matches v1.<key>.<deployment>.<issued>.<expires>.<nonce>.<body hash>.<channel>.<signature>.
// The second group holds the claims with which the signed text ends.
var signaturePattern = regexp.MustCompile(`^v1\.(publickeyv1_[\w-]{43})\.` +
	`(([\w-]{1,64})\.([1-9]\d{0,14})\.([1-9]\d{0,14})\.([\w-]{22})\.([\w-]{43})\.(-|[\w-]{43}))\.([\w-]{86})$`)

// The reasons why a request is rejected.
var (
	errUnsigned         = errors.New("the request is not signed")
	errSignatureFormat  = errors.New("the signature is not in the version 1 format")
	errUnknownKey       = errors.New("the request is signed with a key that is not in IdentityKeys")
	errSignedBody       = errors.New("the signature covers a body, but the request has none")
	errUnknownAuthority = errors.New("the request is addressed to a host that is not in IdentityAuthorities")
	errSignatureInvalid = errors.New("the signature is invalid: it belongs to another request, or the request was modified in transit")
	errSignatureTime    = errors.New("the signature is not valid at this time")
	errReplayed         = errors.New("the request is a replay of an earlier request")
)

// claims is what a verified signature proves.
type claims struct {
	deployment string // "" in a discovery request
	channel    string // the server's X25519 share, or "-"
	text       string // the signed text
}

// verifier accepts only requests that a trusted server has signed, and each of them only once.
type verifier struct {
	keys        map[string]ed25519.PublicKey
	authorities []string // nil accepts any Host header

	mu     sync.Mutex
	seen   map[string]bool
	nonces []storedNonce // the keys of seen, oldest first
}

type storedNonce struct {
	nonce   string
	untilMs int64
}

func newVerifier(keys, authorities []string) (*verifier, error) {
	// An empty list usually comes from an unset variable. It must not turn verification off.
	if len(keys) == 0 {
		return nil, errors.New("IdentityKeys has no keys. Add the key that `holdfast version --server` prints, " +
			"or leave IdentityKeys and IdentityAuthorities nil to accept unsigned requests")
	}
	if authorities != nil && len(authorities) == 0 {
		return nil, errors.New(`IdentityAuthorities is empty. Add this endpoint's "host:port" address, or leave it nil`)
	}
	v := &verifier{keys: make(map[string]ed25519.PublicKey), seen: make(map[string]bool)}
	for _, text := range keys {
		encoded, hasPrefix := strings.CutPrefix(text, keyPrefix)
		key, err := base64URL.DecodeString(encoded)
		if !hasPrefix || err != nil || len(key) != ed25519.PublicKeySize || base64URL.EncodeToString(key) != encoded {
			return nil, fmt.Errorf("IdentityKeys contains %.80q, which is not a server's public key. "+
				"Run `holdfast version --server`, and use the %s… key after \"signs as\", not the one for Restate's SDKs", text, keyPrefix)
		}
		v.keys[text] = key
	}
	for _, authority := range authorities {
		v.authorities = append(v.authorities, strings.ToLower(authority))
	}
	return v, nil
}

// verify checks the signature of a request without a body.
func (v *verifier) verify(r *http.Request, now time.Time) (claims, error) {
	header := r.Header.Get(headerSignature)
	if header == "" {
		return claims{}, errUnsigned
	}
	match := signaturePattern.FindStringSubmatch(header)
	if match == nil {
		return claims{}, errSignatureFormat
	}
	keyText, signed, deployment, nonce, bodyHash, channel := match[1], match[2], match[3], match[6], match[7], match[8]
	issuedMs, _ := strconv.ParseInt(match[4], 10, 64)
	expiresMs, _ := strconv.ParseInt(match[5], 10, 64)
	signature, err := base64URL.DecodeString(match[9])
	key, authority, nowMs := v.keys[keyText], strings.ToLower(r.Host), now.UnixMilli()
	// RequestURI is the path as the server sent it, even after http.StripPrefix.
	text := strings.Join([]string{
		"holdfast signed request", "v1", keyText, r.Method, authority, r.RequestURI, strings.ReplaceAll(signed, ".", "\n"),
	}, "\n")
	switch {
	case err != nil:
		return claims{}, errSignatureFormat
	case key == nil:
		return claims{}, fmt.Errorf("%w: %s", errUnknownKey, keyText)
	case bodyHash != emptyBodyHash:
		return claims{}, errSignedBody
	case v.authorities != nil && !slices.Contains(v.authorities, authority):
		return claims{}, fmt.Errorf("%w: %q", errUnknownAuthority, r.Host)
	case !ed25519.Verify(key, []byte(text), signature):
		return claims{}, errSignatureInvalid
	case expiresMs-issuedMs > signatureLifetimeMs:
		return claims{}, fmt.Errorf("%w: its lifetime exceeds the maximum", errSignatureTime)
	case nowMs >= expiresMs+maxClockSkewMs:
		return claims{}, fmt.Errorf("%w: it expired %d ms ago", errSignatureTime, nowMs-expiresMs)
	case nowMs < issuedMs-maxClockSkewMs:
		return claims{}, fmt.Errorf("%w: it is dated %d ms in the future. Synchronize the clocks of both machines",
			errSignatureTime, issuedMs-nowMs)
	case !v.storeNonce(nonce, expiresMs+maxClockSkewMs, nowMs): // last, so that only authentic requests use memory
		return claims{}, errReplayed
	}
	if deployment == "-" {
		deployment = ""
	}
	return claims{deployment, channel, text}, nil
}

// storeNonce returns false if the nonce is known, or if there is no room to detect its replay.
func (v *verifier) storeNonce(nonce string, untilMs, nowMs int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for len(v.nonces) > 0 && v.nonces[0].untilMs <= nowMs {
		delete(v.seen, v.nonces[0].nonce)
		v.nonces = v.nonces[1:]
	}
	if v.seen[nonce] || len(v.nonces) >= maxNonces {
		return false
	}
	nonce = strings.Clone(nonce)
	v.seen[nonce] = true
	v.nonces = append(v.nonces, storedNonce{nonce, untilMs})
	return true
}
