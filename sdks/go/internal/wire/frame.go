package wire

import (
	"bufio"
	"encoding/binary"
	"io"
	"math/bits"
	"slices"
)

const (
	// HeaderSize is the size of a frame header. It holds, in big-endian order, the length of the body (4 bytes),
	// the type (2), flags that receivers ignore (2), the session (4) and a check word (4).
	HeaderSize = 16
	// DefaultMaxBody is the default size limit of a frame body, in bytes.
	DefaultMaxBody = 32 << 20
	// InitialCredit is the number of body bytes that each side may send in a new session.
	InitialCredit = 1 << 20

	checkSeed = 0x484f4c44
	// firstBodySize limits the allocation that a header can cause before its body arrives.
	firstBodySize = 64 << 10
)

// Frame is a frame whose body has not been decoded. Session 0 is the connection itself.
type Frame struct {
	Type    Type
	Session uint32
	Body    []byte
}

// checkWord lets a reader detect that it has lost frame alignment. It does not cover the body.
func checkWord(header []byte) uint32 {
	be := binary.BigEndian
	return checkSeed ^ be.Uint32(header) ^ bits.RotateLeft32(be.Uint32(header[4:]), 11) ^ bits.RotateLeft32(be.Uint32(header[8:]), 7)
}

// putHeader fills in the header of a complete frame.
func putHeader(frame []byte, t Type, session uint32) {
	be := binary.BigEndian
	be.PutUint32(frame, uint32(len(frame)-HeaderSize))
	be.PutUint32(frame[4:], uint32(t)<<16)
	be.PutUint32(frame[8:], session)
	be.PutUint32(frame[12:], checkWord(frame))
}

// Append appends the encoded frame to buf.
func (f Frame) Append(buf []byte) []byte {
	start := len(buf)
	buf = append(append(buf, make([]byte, HeaderSize)...), f.Body...)
	putHeader(buf[start:], f.Type, f.Session)
	return buf
}

// AppendFrame appends m to buf as a frame. If the body exceeds maxBody or a field has an invalid value, such as a
// name that is not UTF-8, it appends nothing and returns a *[ProtocolError].
func AppendFrame(buf []byte, session uint32, m Message, maxBody int) ([]byte, error) {
	start := len(buf)
	grown, err := run(codec{buf: append(buf, make([]byte, HeaderSize)...)}, m)
	if err != nil {
		return buf, err
	}
	if size := len(grown) - start - HeaderSize; size > maxBody {
		return buf, errorf(ReasonFrameTooLarge, "a message of %d bytes exceeds the limit of %d bytes", size, maxBody)
	}
	putHeader(grown[start:], m.MessageType(), session)
	return grown, nil
}

// FrameSize returns the size, including the header, of the first frame in the output of [AppendFrame].
func FrameSize(frames []byte) int { return HeaderSize + int(binary.BigEndian.Uint32(frames)) }

// ReadFrame reads the next frame, whose body the caller owns. It returns [io.EOF] only between frames. After any
// error, the start of the next frame is unknown.
func ReadFrame(r *bufio.Reader, maxBody int) (Frame, error) {
	header, err := r.Peek(HeaderSize)
	if err == io.EOF && len(header) > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return Frame{}, err
	}
	be := binary.BigEndian
	if be.Uint32(header[12:]) != checkWord(header) {
		return Frame{}, errorf(ReasonFrameHeaderInvalid, "expected a frame header, but the stream contains other data")
	}
	if size := be.Uint32(header); uint64(size) > uint64(maxBody) {
		return Frame{}, errorf(ReasonFrameTooLarge, "a frame of %d bytes exceeds the limit of %d bytes", size, maxBody)
	}
	size := int(be.Uint32(header))
	f := Frame{Type: Type(be.Uint16(header[4:])), Session: be.Uint32(header[8:])}
	r.Discard(HeaderSize) // cannot fail after Peek
	for filled := 0; filled < size; filled = len(f.Body) {
		more := min(size-filled, max(firstBodySize, 3*filled))
		f.Body = slices.Grow(f.Body, more)[:filled+more]
		if _, err := io.ReadFull(r, f.Body[filled:]); err == io.EOF {
			return Frame{}, io.ErrUnexpectedEOF
		} else if err != nil {
			return Frame{}, err
		}
	}
	return f, nil
}
