package hfsql

import (
	"encoding/binary"
	"fmt"
)

// originDigest returns the value of the column "origin". It is a 128-bit hash that is not cryptographic. One origin can
// span several SDKs, so all of them must compute the same result.
func originDigest(origin string) string {
	multipliers := [4]uint32{0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f}
	words := multipliers
	absorb := func(input uint32) {
		carry := words[3] ^ input
		for i := range words {
			if i == 3 {
				carry ^= input
			}
			mixed := (words[i] + carry) * multipliers[i]
			carry = mixed ^ mixed>>15
			words[i] = carry
		}
	}
	absorb(uint32(len(origin)))
	for at := 0; at < len(origin); at += 4 {
		var word [4]byte
		copy(word[:], origin[at:])
		absorb(binary.LittleEndian.Uint32(word[:]))
	}
	for round := range uint32(4) {
		absorb(round)
	}
	return fmt.Sprintf("%08x%08x%08x%08x", words[0], words[1], words[2], words[3])
}
