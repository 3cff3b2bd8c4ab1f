package transport

import (
	"bufio"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"slices"
)

// After a signed upgrade, the server sends records: a length (4 bytes), a tag and a payload. The tag is the
// truncated HMAC-SHA256 of the record's sequence number (8 bytes), the length and the payload.
const (
	recordTagSize  = 16
	maxRecordBytes = 256 << 10
)

var (
	errChannelShare  = errors.New("the signature has no valid channel key")
	errRecordInvalid = errors.New("data on the connection did not come from the server that opened it")
)

// exchangeKeys returns this endpoint's share and the key of the records. The key is bound to the signed text and
// to both shares.
func exchangeKeys(own *ecdh.PrivateKey, signed claims) (share string, key []byte, err error) {
	raw, decodeErr := base64URL.DecodeString(signed.channel)
	peer, err := ecdh.X25519().NewPublicKey(raw)
	if decodeErr != nil || err != nil {
		return "", nil, errChannelShare
	}
	secret, err := own.ECDH(peer)
	if err != nil {
		return "", nil, errChannelShare
	}
	share = base64URL.EncodeToString(own.PublicKey().Bytes())
	salt := sha256.Sum256([]byte(signed.text))
	key, err = hkdf.Key(sha256.New, secret, salt[:], "holdfast channel v1 engine to endpoint "+share, sha256.Size)
	return share, key, err
}

// recordReader returns the payloads of records. It returns no byte of a record before it has verified the tag.
type recordReader struct {
	input    *bufio.Reader
	mac      hash.Hash
	sequence uint64
	header   [8 + 4 + recordTagSize]byte // the sequence number, and the header as it was received
	sum      [sha256.Size]byte
	payload  []byte
	unread   []byte
	err      error
}

func newRecordReader(input io.Reader, key []byte) *recordReader {
	return &recordReader{input: bufio.NewReaderSize(input, readBufferSize), mac: hmac.New(sha256.New, key)}
}

func (r *recordReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.err = r.next()
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, r.err
}

func (r *recordReader) next() error {
	binary.BigEndian.PutUint64(r.header[:], r.sequence)
	if _, err := io.ReadFull(r.input, r.header[8:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(r.header[8:])
	if size == 0 || size > maxRecordBytes {
		return errRecordInvalid
	}
	r.payload = slices.Grow(r.payload[:0], int(size))[:size]
	if _, err := io.ReadFull(r.input, r.payload); err != nil {
		return err
	}
	r.mac.Reset()
	r.mac.Write(r.header[:12])
	r.mac.Write(r.payload)
	if !hmac.Equal(r.mac.Sum(r.sum[:0])[:recordTagSize], r.header[12:]) {
		return errRecordInvalid
	}
	r.sequence++
	r.unread = r.payload
	return nil
}
