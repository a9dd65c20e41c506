// Package rdb reads and writes Redis's serialization format: RDB files, and the payloads of DUMP and
// RESTORE. Values pass through it one element at a time, and no length in the input is trusted. A string
// is a single element, with the value in Name.
//
//	file    = "REDIS" version (4 digits) | items | 0xff | checksum
//	item    = opcode | its operands, or type (1) | key | value
//	payload = type (1) | value | version (2) | checksum
package rdb

import (
	"fmt"
	"hash/crc64"
	"sync"
)

// The versions of the format. Any newer one is read too, as far as it uses known types and opcodes.
const (
	firstChecksumVersion = 5
	plainVersion         = 9  // Redis 5; enough for all that is written except streams
	streamVersion        = 10 // Redis 7.0
)

// The types, each of which is one encoding of a data type.
const (
	typeString         = 0
	typeList           = 1
	typeSet            = 2
	typeZSetText       = 3
	typeHash           = 4
	typeZSet           = 5
	typeModule         = 7
	typeHashZipmap     = 9
	typeListZiplist    = 10
	typeIntSet         = 11
	typeZSetZiplist    = 12
	typeHashZiplist    = 13
	typeQuicklist      = 14
	typeStream1        = 15
	typeHashListpack   = 16
	typeZSetListpack   = 17
	typeQuicklist2     = 18
	typeStream2        = 19
	typeSetListpack    = 20
	typeStream3        = 21
	typeValkeyHashTTL  = 22
	typeHashTTL        = 24
	typeHashListpackEx = 25
	typeStream4        = 26
	typeStream5        = 27
	typeArray          = 28

	typeTemplateListpack    = 29
	typeTemplateListpackRef = 30
	typeTemplateArray       = 31
	typeTemplateArrayRef    = 32
)

// The opcodes of a file.
const (
	opFlashLRU     = 107 // Redis Enterprise
	opSlot         = 121 // Redis Enterprise
	opNoEvict      = 241 // Redis
	opTemplate     = 242 // Redis
	opKeyMetadata  = 243 // Redis
	opSlotImport   = 243 // Valkey
	opSlotInfo     = 244
	opFunction     = 245
	opModuleAux    = 247
	opIdle         = 248
	opFrequency    = 249
	opAux          = 250
	opResizeDB     = 251
	opExpireMillis = 252
	opExpire       = 253
	opSelectDB     = 254
	opEOF          = 255
)

// MaxString is the size of the largest string that is decoded. Values with a larger one are rejected.
const MaxString = 64 << 20

// FormatError is returned for input that cannot be decoded. Nothing more can be read after it.
type FormatError struct {
	Offset  int64 // where the problem was noticed
	Problem string
}

func (e *FormatError) Error() string { return fmt.Sprintf("at byte %d: %s", e.Offset, e.Problem) }

// Rejection is the error for a valid value that ThunderDB cannot represent. Reading can continue.
type Rejection string

func (r Rejection) Error() string { return string(r) }

var jonesTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x95ac9329ac4bc9b5) })

// checksum continues Redis's CRC-64, which unlike Go's is not inverted before and after.
func checksum(sum uint64, data []byte) uint64 { return ^crc64.Update(^sum, jonesTable(), data) }
