package rdb

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Valkey can compress a whole snapshot, and puts an envelope before the codec's frame:
//
//	"VCS" | version (1) | codec (1) | reserved (1) | stream kind (1)
const (
	envelopeMagic   = "VCS"
	envelopeVersion = 1
	envelopeSize    = 7

	// CompressedSniffSize is the number of bytes that [IsCompressed] needs.
	CompressedSniffSize = len(envelopeMagic) + 1
)

// IsCompressed reports whether data starts like a compressed Valkey snapshot, and unlike any text.
func IsCompressed(data []byte) bool {
	rest, found := bytes.CutPrefix(data, []byte(envelopeMagic))
	return found && len(rest) > 0 && rest[0] < '\t'
}

// Decompress returns the RDB file in a compressed Valkey snapshot. The frame's own signature
// selects the codec.
func Decompress(in *bufio.Reader) (io.Reader, error) {
	const frameMagicSize = 4
	head, err := in.Peek(envelopeSize + frameMagicSize)
	if err != nil {
		return nil, fmt.Errorf("read the header of a compressed Valkey snapshot: %w", err)
	}
	version := head[3]
	codec := head[4]
	frame := string(head[envelopeSize:])
	_, _ = in.Discard(envelopeSize) // it is buffered
	switch {
	case version == envelopeVersion && frame == "\x04\x22\x4d\x18":
		return lz4.NewReader(in), nil
	case version == envelopeVersion && frame == "\x28\xb5\x2f\xfd":
		return zstd.NewReader(in, zstd.WithDecoderConcurrency(1)) // starts no goroutines
	}
	return nil, fmt.Errorf("a compressed Valkey snapshot of version %d with codec %d is not supported; "+
		"save it again after CONFIG SET rdbcompression yes", version, codec)
}
