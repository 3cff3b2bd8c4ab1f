package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func reasonOf(err error) Reason {
	if invalid := (*ProtocolError)(nil); errors.As(err, &invalid) {
		return invalid.Reason
	}
	return ""
}

// fill sets every field to a random value that is not zero. Sizes cross the one-byte and two-byte length limits.
func fill(r *rand.Rand, v reflect.Value) {
	size := []int{1, 5, 125, 126, 127, 128, 17_000}[r.IntN(7)]
	switch p := v.Addr().Interface().(type) {
	case *Type:
	case *Behavior:
		*p = Behavior(r.IntN(3))
	case *Result:
		if *p = ValueResult(bytes.Repeat([]byte{0xff}, size)); r.IntN(2) == 0 {
			*p = FailureResult(new(Failure))
			fill(r, reflect.ValueOf(p.Failure).Elem())
		}
	case *[]byte:
		*p = bytes.Repeat([]byte{byte(r.Uint32())}, size)
	case *string:
		*p = strings.Repeat(string(rune('a'+r.IntN(26))), size) + "é"
	case *bool:
		*p = true
	case *uint32:
		*p = r.Uint32()>>r.IntN(32) | 1
	case *uint64:
		*p = r.Uint64N(maxNumber)>>r.IntN(53) | 1
	default:
		switch v.Kind() {
		case reflect.Interface: // Command.ValueType is not encoded.
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(r, v.Elem())
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			fill(r, v.Index(0))
			fill(r, v.Index(1))
		default:
			for _, field := range v.Fields() {
				fill(r, field)
			}
		}
	}
}

// randomMessages returns a message of every type.
func randomMessages(seed uint64) []Message {
	r := rand.New(rand.NewPCG(seed, 0))
	var all []Message
	for _, t := range slices.Sorted(maps.Keys(typeNames)) {
		m := newMessage(t)
		if t == TypeStart {
			m = new(Start)
		} else if m == nil {
			continue
		}
		fill(r, reflect.ValueOf(m).Elem())
		if start, ok := m.(*Start); ok {
			start.RawID = binary.BigEndian.AppendUint64(bytes.Repeat([]byte{byte(r.Uint32())}, 16), r.Uint64())
			start.InvocationID = FormatInvocationID(start.RawID)
			start.IsStrict, start.IsReplayCheck = seed&1 == 0, seed&2 == 0
			start.RandomSeed = r.Uint64()
			for i := range start.LookAhead.Events {
				start.LookAhead.Events[i].Query.ReportsExpiry = Opt[bool]{} // only in a command
			}
		} else if t == TypeGetEagerState {
			m.(*Command).Result = ValueResult(m.(*Command).Value) // cannot fail
		}
		all = append(all, m)
	}
	return all
}

func TestRoundTrip(t *testing.T) {
	for seed := range uint64(8) {
		for _, m := range randomMessages(seed) {
			typ, body := m.MessageType(), Append(nil, m)
			decoded, err := Decode(typ, body)
			if err != nil {
				t.Fatalf("seed %d, %v: %v", seed, typ, err)
			}
			// A command or notification keeps only the fields of its type, so only its bytes can be compared.
			if !typ.IsCommand() && !typ.IsNotification() && !reflect.DeepEqual(decoded, m) {
				t.Errorf("seed %d: %v changed in a round trip", seed, typ)
			}
			if typ.IsCommand() && !reflect.DeepEqual(decoded.(*Command).Meta, m.(*Command).Meta) {
				t.Errorf("seed %d: the Meta of %v changed in a round trip", seed, typ)
			}
			if !bytes.Equal(Append(nil, decoded), body) {
				t.Errorf("seed %d: the bytes of %v changed in a round trip", seed, typ)
			}
		}
	}
}

func TestDamagedBodiesFailWithAReason(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, m := range randomMessages(3) {
		body := Append(nil, m)
		if len(body) == 0 {
			continue
		}
		if _, err := Decode(m.MessageType(), body[:len(body)-1]); reasonOf(err) != ReasonTruncated {
			t.Errorf("%v without its last byte: %v", m.MessageType(), err)
		}
		for range 50 {
			damaged := slices.Clone(body[:1+r.IntN(len(body))])
			damaged[r.IntN(min(len(damaged), 200))] = byte(r.Uint32())
			if _, err := Decode(m.MessageType(), damaged); err != nil && reasonOf(err) == "" {
				t.Errorf("%v: the error %v has no reason", m.MessageType(), err)
			}
		}
	}
}

func TestFieldLimit(t *testing.T) {
	packed := Append(nil, &Suspension{Completions: make([]uint32, maxFields+1)})
	for name, body := range map[string][]byte{"fields": bytes.Repeat([]byte{0x20, 0}, maxFields+1), "packed items": packed} {
		if _, err := Decode(TypeSuspension, body); reasonOf(err) != ReasonValueInvalid {
			t.Errorf("too many %s: %v", name, err)
		}
	}
}

func TestInvalidUTF8(t *testing.T) {
	buf, err := AppendFrame([]byte("x"), 1, &Command{Type: TypeClearState, Key: "a\xff"}, DefaultMaxBody)
	if reasonOf(err) != ReasonTextInvalid || string(buf) != "x" {
		t.Errorf("an invalid key gave %q, %v", buf, err)
	}
	sent := &Error{Message: "a\xff"}
	m, err := Decode(TypeError, Append(nil, sent))
	if err != nil || m.(*Error).Message != "a\uFFFD" || sent.Message != "a\xff" {
		t.Errorf("an invalid message gave %v, %v", m, err)
	}
}

func TestNumberLimit(t *testing.T) {
	for at, want := range map[uint64]Reason{maxNumber: "", maxNumber + 1: ReasonNumberOutOfRange} {
		if _, err := AppendFrame(nil, 1, &Command{Type: TypeSleep, At: at}, DefaultMaxBody); reasonOf(err) != want {
			t.Errorf("%d: %v", at, err)
		}
	}
}

func TestAppendFrameDoesNotAllocate(t *testing.T) {
	m := &Command{Type: TypeOutput, Result: ValueResult([]byte("1")), Positions: []Pair{{"random", "1"}}}
	buf := make([]byte, 0, 100)
	if n := testing.AllocsPerRun(100, func() { AppendFrame(buf, 1, m, DefaultMaxBody) }); n != 0 {
		t.Errorf("AppendFrame allocates %v times", n)
	}
}

func TestReadFrame(t *testing.T) {
	large := Frame{Type: TypeInput, Session: 7, Body: make([]byte, 5*firstBodySize+1)}
	rand.NewChaCha8([32]byte{}).Read(large.Body)
	frames := []Frame{{Type: TypeEnd, Session: 1}, large, {Type: TypePing, Body: []byte{1}}}
	var stream []byte
	for _, f := range frames {
		stream = f.Append(stream)
	}
	r := bufio.NewReader(iotest.OneByteReader(bytes.NewReader(stream)))
	for i, want := range frames {
		if got, err := ReadFrame(r, len(large.Body)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("frame %d differs: %v", i, err)
		}
	}
	if _, err := ReadFrame(r, 1); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}

func TestTruncatedFrames(t *testing.T) {
	frame := Frame{Type: TypePing, Body: []byte("abc")}.Append(nil)
	for size := 1; size < len(frame); size++ {
		if _, err := ReadFrame(bufio.NewReader(bytes.NewReader(frame[:size])), 3); err != io.ErrUnexpectedEOF {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestFrameSizeLimit(t *testing.T) {
	m := &GoAway{Reason: "abc"}
	frame, err := AppendFrame(nil, 0, m, 5)
	if err != nil || FrameSize(frame) != len(frame) {
		t.Fatalf("at the limit: %x, %v", frame, err)
	}
	if buf, err := AppendFrame(frame, 0, m, 4); reasonOf(err) != ReasonFrameTooLarge || !bytes.Equal(buf, frame) {
		t.Errorf("above the limit: %x, %v", buf, err)
	}
	if _, err := ReadFrame(bufio.NewReader(bytes.NewReader(frame[:HeaderSize])), 4); reasonOf(err) != ReasonFrameTooLarge {
		t.Errorf("a header above the limit: %v", err)
	}
}
