package holdfast

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
)

// seededRandom is the sfc32 generator, so an invocation draws the same values in every SDK.
type seededRandom struct{ a, b, c, counter uint32 }

func newSeededRandom(seed uint64) *seededRandom {
	r := &seededRandom{uint32(seed), uint32(seed >> 32), 0x9e3779b9, 1}
	// The first outputs are still correlated with the seed.
	for range 12 {
		r.next()
	}
	return r
}

func (r *seededRandom) next() uint32 {
	sum := r.a + r.b + r.counter
	r.a, r.b, r.c = r.b^r.b>>9, r.c+r.c<<3, bits.RotateLeft32(r.c, 21)+sum
	r.counter++
	return sum
}

// draw returns the generator for one value. After a misuse, the attempt is over and any value will do.
func draw(ctx Context, operation string, isUUID bool) *seededRandom {
	c, err := enter(ctx, operation)
	if err != nil {
		return newSeededRandom(rand.Uint64())
	}
	s := c.session
	if s.random == nil {
		s.random = newSeededRandom(s.start.RandomSeed)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seed := range s.start.NewSeeds {
		if seed.After == s.usage.uuids+s.usage.randoms {
			s.random = newSeededRandom(seed.RandomSeed)
		}
	}
	if isUUID {
		s.usage.drew(&s.usage.uuids, "uuid")
	} else {
		s.usage.drew(&s.usage.randoms, "random")
	}
	return s.random
}

// Random returns a number in [0, 1) that is the same on replay. It is not suitable for secrets.
func Random(ctx Context) float64 {
	r := draw(ctx, "Random", false)
	high, low := uint64(r.next()>>5), uint64(r.next()>>6)
	return float64(high<<26|low) / (1 << 53)
}

// Rand returns a generator that draws from the same sequence as [Random]. Only the handler's goroutine may use it.
func Rand(ctx Context) *rand.Rand { return rand.New(randomSource{ctx}) }

type randomSource struct{ ctx Context }

func (s randomSource) Uint64() uint64 {
	r := draw(s.ctx, "Rand", false)
	return uint64(r.next())<<32 | uint64(r.next())
}

// UUID returns a version 4 UUID that is the same on replay. It is not suitable for secrets.
func UUID(ctx Context) string {
	r := draw(ctx, "UUID", true)
	a, b, c, d := r.next(), r.next(), r.next(), r.next()
	return fmt.Sprintf("%08x-%04x-4%03x-%04x-%04x%08x", a, b>>16, b&0xfff, c>>16&0x3fff|0x8000, c&0xffff, d)
}
