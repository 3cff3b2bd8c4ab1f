package wire

import (
	"encoding/binary"
	"math"
	"strings"
	"sync"
	"unicode/utf8"
)

const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireFixed32 = 5

	// maxFields bounds the memory of one decoded message, because two bytes of input can decode to a hundred.
	maxFields = 1 << 20
	// maxNumber is the largest value of every 64-bit field except for the random seed.
	maxNumber = 1<<53 - 1
)

// codec encodes or decodes Protocol Buffers. A message lists its fields once, as calls of the methods below, and
// that list serves both directions.
//
// In an encoder, each call appends its field and never modifies the message. In a decoder, a call consumes the
// current field if the number matches. The list is repeated until the input ends, so fields may arrive in any
// order, and the usual order needs one pass. Methods that return a bool report that they have decoded a field.
type codec struct {
	decoding bool
	buf      []byte // the output, or the unread input of the current message or sub-message
	field    uint32 // the number of the current field; 0 in an encoder, at the end, and after an error
	wireType uint8
	count    int // fields read so far, including those of sub-messages
	err      error
}

var codecs = sync.Pool{New: func() any { return new(codec) }}

// run passes a pooled codec in the given state to m, and returns the codec's final state.
func run(state codec, m interface{ fields(*codec) }) ([]byte, error) {
	c := codecs.Get().(*codec)
	*c = state
	c.message(func() { m.fields(c) })
	buf, err := c.buf, c.err
	*c = codec{}
	codecs.Put(c)
	return buf, err
}

func (c *codec) message(fields func()) {
	if !c.decoding {
		fields()
		return
	}
	for c.next(); c.field != 0; {
		before := c.count
		if fields(); c.count == before && c.field != 0 {
			c.skip()
		}
	}
}

func (c *codec) fail(reason Reason, problem string) {
	if c.err == nil {
		c.err = errorf(reason, "field %d %s", c.field, problem)
	}
	if c.decoding {
		c.buf, c.field = nil, 0
	}
}

// next reads the tag of the next field.
func (c *codec) next() {
	if c.err != nil || len(c.buf) == 0 {
		c.field = 0
		return
	}
	tag := c.narrow(c.rawVarint())
	c.field, c.wireType = tag>>3, uint8(tag&7)
	if c.field == 0 {
		c.fail(ReasonFieldNumberInvalid, "is not a valid field number")
	}
	c.countField()
}

func (c *codec) countField() {
	if c.count++; c.count > maxFields {
		c.fail(ReasonValueInvalid, "exceeds the limit of fields and list items in one message")
	}
}

func (c *codec) skip() {
	switch c.wireType {
	case wireVarint:
		c.rawVarint()
	case wireFixed64:
		c.take(8)
	case wireBytes:
		c.readBytes()
	case wireFixed32:
		c.take(4)
	default:
		c.fail(ReasonWireTypeInvalid, "has an unsupported wire type")
	}
	c.next()
}

func (c *codec) expect(wireType uint8) {
	if c.wireType != wireType {
		c.fail(ReasonWireTypeInvalid, "has the wrong wire type")
	}
}

func (c *codec) rawVarint() uint64 {
	v, size := binary.Uvarint(c.buf)
	switch {
	case size > 0:
		c.buf = c.buf[size:]
	case len(c.buf) < binary.MaxVarintLen64:
		c.fail(ReasonTruncated, "is truncated")
	case c.buf[binary.MaxVarintLen64-1]&0x7f > 1:
		c.fail(ReasonNumberOutOfRange, "contains a number that is too large")
	default:
		c.fail(ReasonNumberTooLong, "contains a number longer than ten bytes")
	}
	return v
}

func (c *codec) narrow(v uint64) uint32 {
	if v > math.MaxUint32 {
		c.fail(ReasonNumberOutOfRange, "contains a number that is too large")
		return 0
	}
	return uint32(v)
}

// take returns the next bytes without spare capacity, so that appending to them cannot overwrite the input.
func (c *codec) take(size uint32) []byte {
	if uint64(size) > uint64(len(c.buf)) {
		c.fail(ReasonTruncated, "is truncated")
		return nil
	}
	if size == 0 {
		return nil
	}
	taken := c.buf[:size:size]
	c.buf = c.buf[size:]
	return taken
}

func (c *codec) readBytes() []byte {
	c.expect(wireBytes)
	return c.take(c.narrow(c.rawVarint()))
}

func (c *codec) put(n uint32, wireType uint8, v uint64) {
	c.buf = binary.AppendUvarint(binary.AppendUvarint(c.buf, uint64(n)<<3|uint64(wireType)), v)
}

// The methods that take "present" write their field only if it is true. The others omit a zero value.

func (c *codec) uint64If(n uint32, present bool, v *uint64) bool {
	decoded := c.varintIf(n, present, v)
	if (decoded || present) && *v > maxNumber && c.err == nil {
		c.err = errorf(ReasonNumberOutOfRange, "field %d contains %d, which is too large", n, *v)
	}
	return decoded
}

func (c *codec) varintIf(n uint32, present bool, v *uint64) bool {
	if c.field == n {
		c.expect(wireVarint)
		*v = c.rawVarint()
		c.next()
		return true
	}
	if present && !c.decoding {
		c.put(n, wireVarint, *v)
	}
	return false
}

func (c *codec) uint32If(n uint32, present bool, v *uint32) bool {
	if c.field == n {
		c.expect(wireVarint)
		*v = c.narrow(c.rawVarint())
		c.next()
		return true
	}
	if present && !c.decoding {
		c.put(n, wireVarint, uint64(*v))
	}
	return false
}

func (c *codec) bytesIf(n uint32, present bool, v *[]byte) bool {
	if c.field == n {
		*v = c.readBytes()
		c.next()
		return true
	}
	if present && !c.decoding {
		c.put(n, wireBytes, uint64(len(*v)))
		c.buf = append(c.buf, *v...)
	}
	return false
}

func (c *codec) stringIf(n uint32, present bool, v *string) bool {
	if c.field == n {
		if *v = string(c.readBytes()); !utf8.ValidString(*v) {
			c.fail(ReasonTextInvalid, "is not valid UTF-8")
		}
		c.next()
		return true
	}
	if present && !c.decoding {
		if !utf8.ValidString(*v) && c.err == nil {
			c.err = errorf(ReasonTextInvalid, "the name or key %.80q is not valid UTF-8", *v)
		}
		c.put(n, wireBytes, uint64(len(*v)))
		c.buf = append(c.buf, *v...)
	}
	return false
}

func (c *codec) uint64(n uint32, v *uint64) { c.uint64If(n, *v != 0, v) }
func (c *codec) uint32(n uint32, v *uint32) { c.uint32If(n, *v != 0, v) }
func (c *codec) bytes(n uint32, v *[]byte)  { c.bytesIf(n, len(*v) > 0, v) }
func (c *codec) string(n uint32, v *string) { c.stringIf(n, *v != "", v) }

// text is a string for people. Its invalid UTF-8 is replaced. In a name or key, that could merge different values.
func (c *codec) text(n uint32, v *string) {
	if !c.decoding && !utf8.ValidString(*v) {
		valid := strings.ToValidUTF8(*v, "\uFFFD")
		v = &valid
	}
	c.string(n, v)
}

func (c *codec) bool(n uint32, v *bool) {
	if number := uint64(1); c.varintIf(n, *v, &number) {
		*v = number != 0
	}
}

func (c *codec) optUint64(n uint32, v *Opt[uint64]) {
	if c.uint64If(n, v.Set, &v.Value) {
		v.Set = true
	}
}

func (c *codec) optUint32(n uint32, v *Opt[uint32]) {
	if c.uint32If(n, v.Set, &v.Value) {
		v.Set = true
	}
}

func (c *codec) optBytes(n uint32, v *Opt[[]byte]) {
	if c.bytesIf(n, v.Set, &v.Value) {
		v.Set = true
	}
}

func (c *codec) optString(n uint32, v *Opt[string]) {
	if c.stringIf(n, v.Set, &v.Value) {
		v.Set = true
	}
}

// optBool is encoded as 1 for false and 2 for true.
func (c *codec) optBool(n uint32, v *Opt[bool]) {
	number := uint32(1)
	if v.Value {
		number = 2
	}
	if c.uint32If(n, v.Set, &number) {
		*v = Some(number == 2)
	}
}

func (c *codec) optFixed32(n uint32, v *Opt[uint32]) {
	if c.field == n {
		c.expect(wireFixed32)
		if b := c.take(4); b != nil {
			*v = Some(binary.LittleEndian.Uint32(b))
		}
		c.next()
	} else if v.Set && !c.decoding {
		c.buf = binary.AppendUvarint(c.buf, uint64(n)<<3|wireFixed32)
		c.buf = binary.LittleEndian.AppendUint32(c.buf, v.Value)
	}
}

// nested is a sub-message.
func (c *codec) nested(n uint32, present bool, fields func()) bool {
	if c.field == n {
		inner := c.readBytes()
		rest := c.buf
		c.buf = inner
		c.message(fields)
		c.buf = rest
		c.next()
		return true
	}
	if !present || c.decoding {
		return false
	}
	// One byte is reserved for the length. The content moves if the length needs more.
	c.put(n, wireBytes, 0)
	start := len(c.buf)
	fields()
	var length [binary.MaxVarintLen64]byte
	size := binary.PutUvarint(length[:], uint64(len(c.buf)-start))
	if size > 1 {
		c.buf = append(c.buf, length[:size-1]...)
		copy(c.buf[start+size-1:], c.buf[start:])
	}
	copy(c.buf[start-1:], length[:size])
	return false
}

// uint32s is written packed, and read packed or not.
func (c *codec) uint32s(n uint32, list *[]uint32) {
	if !c.decoding {
		c.nested(n, len(*list) > 0, func() {
			for _, v := range *list {
				c.buf = binary.AppendUvarint(c.buf, uint64(v))
			}
		})
	}
	for c.field == n {
		if c.wireType != wireBytes {
			*list = append(*list, 0)
			c.uint32(n, &(*list)[len(*list)-1])
			continue
		}
		inner := c.readBytes()
		rest := c.buf
		for c.buf = inner; len(c.buf) > 0; c.countField() {
			*list = append(*list, c.narrow(c.rawVarint()))
		}
		c.buf = rest
		c.next()
	}
}

func (c *codec) strings(n uint32, list *[]string) {
	repeated(c, n, list, func(v *string) { c.stringIf(n, true, v) })
}

func (c *codec) items(n uint32, list *[][]byte) {
	repeated(c, n, list, func(v *[]byte) { c.bytesIf(n, true, v) })
}

func repeated[T any](c *codec, n uint32, list *[]T, item func(*T)) {
	if !c.decoding {
		for i := range *list {
			item(&(*list)[i])
		}
	}
	for c.field == n {
		*list = append(*list, *new(T))
		item(&(*list)[len(*list)-1])
	}
}

// messages is a repeated sub-message.
func messages[T any](c *codec, n uint32, list *[]T, fields func(*T, *codec)) {
	repeated(c, n, list, func(v *T) { c.nested(n, true, func() { fields(v, c) }) })
}

// optional is a sub-message that is absent if its pointer is nil.
func optional[T any](c *codec, n uint32, v **T, fields func(*T, *codec)) bool {
	if c.field == n {
		*v = new(T)
	}
	return c.nested(n, *v != nil, func() { fields(*v, c) })
}
