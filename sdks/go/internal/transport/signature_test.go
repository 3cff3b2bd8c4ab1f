package transport

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"holdfast/internal/wire"
)

type signer struct{ ed25519.PrivateKey }

var (
	trusted   = signer{ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, 32))}
	untrusted = signer{ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, 32))}
)

func (s signer) key() string {
	return keyPrefix + base64URL.EncodeToString(s.Public().(ed25519.PublicKey))
}

func (s signer) sign(authority, path, channel string, now time.Time) (header, text string) {
	nonce := make([]byte, 16)
	rand.Read(nonce)
	ms := now.UnixMilli()
	fields := []string{
		"dp_1", strconv.FormatInt(ms, 10), strconv.FormatInt(ms+signatureLifetimeMs, 10),
		base64URL.EncodeToString(nonce), emptyBodyHash, channel,
	}
	text = strings.Join(append([]string{"holdfast signed request", "v1", s.key(), "GET", authority, path}, fields...), "\n")
	signature := base64URL.EncodeToString(ed25519.Sign(s.PrivateKey, []byte(text)))
	return "v1." + s.key() + "." + strings.Join(fields, ".") + "." + signature, text
}

func signedRequest(method, authority, path, header string) *http.Request {
	return &http.Request{Method: method, Host: authority, RequestURI: path, Header: http.Header{headerSignature: {header}}}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestVerify(t *testing.T) {
	v, now := must(newVerifier([]string{trusted.key()}, []string{"A:1"})), time.UnixMilli(1_700_000_000_000)
	check := func(want error, authority, header string, at time.Time) {
		t.Helper()
		if _, err := v.verify(signedRequest("GET", authority, "/discover", header), at); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	valid, _ := trusted.sign("a:1", "/discover", "-", now)
	otherKey, _ := untrusted.sign("a:1", "/discover", "-", now)
	otherHost, _ := trusted.sign("b:1", "/discover", "-", now)
	check(errUnsigned, "a:1", "", now)
	check(errSignatureFormat, "a:1", valid+".", now)
	check(errUnknownKey, "a:1", otherKey, now)
	check(errSignatureInvalid, "a:1", strings.Replace(otherKey, untrusted.key(), trusted.key(), 1), now)
	check(errUnknownAuthority, "b:1", otherHost, now)
	check(errSignatureInvalid, "a:1", otherHost, now)
	equal(t, len(v.seen), 0)

	expiry := now.Add(2 * time.Minute)
	check(nil, "a:1", valid, now)
	check(errReplayed, "a:1", valid, expiry.Add(-time.Millisecond))
	check(errSignatureTime, "a:1", valid, expiry)
	later, _ := trusted.sign("a:1", "/discover", "-", expiry)
	check(nil, "a:1", later, expiry)
	equal(t, len(v.seen), 1)
}

func TestInvalidConfig(t *testing.T) {
	for _, config := range []Config{
		{IdentityKeys: []string{}},
		{IdentityKeys: []string{""}},
		{IdentityKeys: []string{trusted.key() + "\n"}},
		{IdentityKeys: []string{strings.TrimPrefix(trusted.key(), keyPrefix)}},
		{IdentityKeys: []string{trusted.key()}, IdentityAuthorities: []string{}},
		{IdentityAuthorities: []string{"a:1"}},
		{MaxSessions: -1},
		{MaxFrameBytes: -1},
	} {
		if _, err := NewHandler(config); err == nil {
			t.Errorf("accepted %+v", config)
		}
	}
}

func TestSignedConnection(t *testing.T) {
	f := newFixture(t, Config{IdentityKeys: []string{trusted.key()}})
	f.request("/health").expectStatus(200)
	f.request("/discover").expectStatus(401)
	header, _ := trusted.sign(f.addr, "/discover", "-", time.Now())
	f.request("/discover", headerSignature, header).expectStatus(200)
	for _, share := range []string{"-", base64URL.EncodeToString(make([]byte, 32))} {
		header, _ = trusted.sign(f.addr, nativePath, share, time.Now())
		f.upgrade(headerSignature, header).expectStatus(401)
	}

	own := must(ecdh.X25519().GenerateKey(rand.Reader))
	header, text := trusted.sign(f.addr, nativePath, base64URL.EncodeToString(own.PublicKey().Bytes()), time.Now())
	p := f.connect(headerSignature, header, headerTerm, "log 1")
	share, salt := p.response.Header.Get(headerChannel), sha256.Sum256([]byte(text))
	secret := must(own.ECDH(must(ecdh.X25519().NewPublicKey(must(base64URL.DecodeString(share))))))
	key := must(hkdf.Key(sha256.New, secret, salt[:], "holdfast channel v1 engine to endpoint "+share, 32))
	var sequence uint64
	p.seal = func(payload []byte) []byte {
		length, mac := binary.BigEndian.AppendUint32(nil, uint32(len(payload))), hmac.New(sha256.New, key)
		mac.Write(append(append(binary.BigEndian.AppendUint64(nil, sequence), length...), payload...))
		sequence++
		return append(append(length, mac.Sum(nil)[:recordTagSize]...), payload...)
	}
	s := p.open(1)

	f.upgrade(headerTerm, "log 2").expectStatus(401) // An unsigned request must not end the leader's term.
	otherDeployment := startMessage(2, "run")
	otherDeployment.Deployment = "dp_2"
	p.send(2, otherDeployment, input(nil))
	p.expectType(2, wire.TypeCloseSession)

	sequence++
	p.send(1, &wire.SuspendRequest{})
	p.expectClosed()
	<-s.aborted
	equal(t, len(s.received)+len(p.opened), 0)
}

func TestSignatureVectors(t *testing.T) {
	type request struct {
		Name, Header, SignedText, Body string
		Request                        struct{ Method, Authority, Path string }
		Claims                         struct {
			Deployment string
			IssuedAt   int64
		}
		Now     int64
		IsValid bool
	}
	var vectors struct {
		PublicKey               string
		Requests, Verifications []request
		Channel                 struct {
			SignedText, ServerShare, EndpointPrivateKey, EndpointShare, Key string
			Records                                                         []struct{ Payload, Record string }
			InvalidStreams                                                  []struct{ Name, Stream string }
		}
	}
	equal(t, json.Unmarshal(must(os.ReadFile("../../../protocol/vectors/signatures.json")), &vectors), nil)
	channel := vectors.Channel
	equal(t, min(len(vectors.Requests), len(vectors.Verifications), len(channel.Records), len(channel.InvalidStreams)) > 0, true)
	verify := func(v request, nowMs int64) (claims, error) {
		r := signedRequest(v.Request.Method, v.Request.Authority, v.Request.Path, v.Header)
		return must(newVerifier([]string{vectors.PublicKey}, nil)).verify(r, time.UnixMilli(nowMs))
	}
	for _, v := range vectors.Requests {
		got, err := verify(v, v.Claims.IssuedAt)
		if v.Body != "" { // The native transport has no request with a body.
			equal(t, err, errSignedBody)
		} else if err != nil || got.text != v.SignedText || got.deployment != v.Claims.Deployment {
			t.Errorf("%s: %+v, %v", v.Name, got, err)
		}
	}
	for _, v := range vectors.Verifications {
		if _, err := verify(v, v.Now); (err == nil) != v.IsValid {
			t.Errorf("%s: %v", v.Name, err)
		}
	}

	own := must(ecdh.X25519().NewPrivateKey(must(hex.DecodeString(channel.EndpointPrivateKey))))
	share, key, err := exchangeKeys(own, claims{channel: channel.ServerShare, text: channel.SignedText})
	equal(t, []any{share, hex.EncodeToString(key), err}, []any{channel.EndpointShare, channel.Key, nil})
	read := func(stream string) ([]byte, error) {
		return io.ReadAll(newRecordReader(iotest.OneByteReader(hex.NewDecoder(strings.NewReader(stream))), key))
	}
	var stream, payloads string
	for _, r := range channel.Records {
		stream, payloads = stream+r.Record, payloads+r.Payload
	}
	equal(t, hex.EncodeToString(must(read(stream))), payloads)
	for _, v := range channel.InvalidStreams {
		if got, err := read(v.Stream); err != errRecordInvalid || !strings.HasPrefix(payloads, hex.EncodeToString(got)) {
			t.Errorf("%s: %x, %v", v.Name, got, err)
		}
	}
}

func TestRejectionsAreLoggedOncePerMinute(t *testing.T) {
	var log strings.Builder
	h := &Handler{config: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, verifier: &verifier{}}
	request := func() { h.discover(httptest.NewRecorder(), httptest.NewRequest("GET", "/discover", nil)) }
	request()
	h.rejectionLoggedAt = h.rejectionLoggedAt.Add(time.Hour) // A slow machine must not end the interval.
	request()
	h.rejectionLoggedAt = time.Now().Add(-time.Minute)
	request()
	if got := strings.Count(log.String(), errUnsigned.Error()); got != 2 {
		t.Errorf("%d of 3 rejections were logged, want 2:\n%s", got, &log)
	}
}
