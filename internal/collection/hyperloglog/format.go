package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// A value starts with "HYLL", the encoding, three unused bytes, and a little-endian cached count
// whose top bit marks it as stale. This package ignores the cache and always marks it as stale.
//
// The dense encoding packs the registers into six bits each, least significant first. The sparse
// encoding is a sequence of runs, with lengths (l) and ranks (r) stored minus one:
//
//	00llllll            zeros
//	01llllll llllllll   zeros
//	1rrrrrll            registers of one rank

const (
	magic        = "HYLL"
	denseHeader  = magic + "\x00\x00\x00\x00" + staleCache
	sparseHeader = magic + "\x01\x00\x00\x00" + staleCache
	staleCache   = "\x00\x00\x00\x00\x00\x00\x00\x80"
	headerSize   = len(denseHeader)

	denseBits = 6
	denseSize = headerSize + registers*denseBits/8

	longZeros, rankRun = 0x40, 0x80
	maxShortZeros      = 64
	maxRankRun         = 4
	maxSparseRank      = 32
	maxSparseSize      = 3000 // Redis's default hll-sparse-max-bytes
)

var (
	// ErrFormat is returned for a value that is not a HyperLogLog.
	ErrFormat = errors.New("not a HyperLogLog")
	// ErrCorrupt is returned for a sparse value whose runs do not cover the registers exactly.
	ErrCorrupt = errors.New("corrupt HyperLogLog")
)

// Merge adds the elements counted in an encoded value. After an error, the sketch must be discarded.
func (s *Sketch) Merge(value []byte) error {
	const identifying = len(magic) + 1
	switch {
	case len(value) >= headerSize && bytes.HasPrefix(value, []byte(sparseHeader[:identifying])):
		return s.mergeSparse(value[headerSize:])
	case len(value) != denseSize || !bytes.HasPrefix(value, []byte(denseHeader[:identifying])):
		return ErrFormat
	}
	s.dense = true
	for r, b := s.ranks[:], value[headerSize:]; len(r) >= 4 && len(b) >= 3; r, b = r[4:], b[3:] {
		r[0] = max(r[0], b[0]&0x3f)
		r[1] = max(r[1], (b[0]>>6|b[1]<<2)&0x3f)
		r[2] = max(r[2], (b[1]>>4|b[2]<<4)&0x3f)
		r[3] = max(r[3], b[2]>>2)
	}
	return nil
}

func (s *Sketch) mergeSparse(runs []byte) error {
	rest := s.ranks[:]
	for ; len(runs) > 0; runs = runs[1:] {
		length := int(runs[0] & 0x3f)
		rank := uint8(0)
		switch {
		case runs[0] >= rankRun:
			length %= maxRankRun
			rank = (runs[0]-rankRun)/maxRankRun + 1
		case runs[0] >= longZeros:
			runs = runs[1:]
			if len(runs) == 0 {
				return ErrCorrupt
			}
			length = length<<8 | int(runs[0])
		}
		length++
		if length > len(rest) {
			return ErrCorrupt
		}
		for i := 0; rank > 0 && i < length; i++ {
			rest[i] = max(rest[i], rank)
		}
		rest = rest[length:]
	}
	if len(rest) > 0 {
		return ErrCorrupt
	}
	return nil
}

// Encode returns the sketch as a Redis string value.
func (s *Sketch) Encode() []byte {
	if !s.dense {
		if value, fits := s.encodeSparse(); fits {
			return value
		}
	}
	value := append(make([]byte, 0, denseSize), denseHeader...)
	for r := s.ranks[:]; len(r) >= 4; r = r[4:] {
		value = append(value, r[0]|r[1]<<6, r[1]>>2|r[2]<<4, r[2]>>4|r[3]<<2)
	}
	return value
}

func (s *Sketch) encodeSparse() (value []byte, fits bool) {
	value = []byte(sparseHeader)
	for rest := s.ranks[:]; len(rest) > 0; {
		rank := rest[0]
		length := 1
		for rank == 0 && length+8 <= len(rest) && binary.LittleEndian.Uint64(rest[length:]) == 0 {
			length += 8
		}
		for length < len(rest) && rest[length] == rank && (rank == 0 || length < maxRankRun) {
			length++
		}
		switch {
		case rank > 0:
			value = append(value, rankRun+(rank-1)*maxRankRun+byte(length-1))
		case length > maxShortZeros:
			value = binary.BigEndian.AppendUint16(value, longZeros<<8|uint16(length-1))
		default:
			value = append(value, byte(length-1))
		}
		if rank > maxSparseRank || len(value) > maxSparseSize {
			return nil, false
		}
		rest = rest[length:]
	}
	return value, true
}
