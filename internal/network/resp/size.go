package resp

import "math"

// DataSize returns the total length of the strings in v, without encoding it.
func (v Value) DataSize() int {
	if v.kind == kindBuilt || v.kind == kindStrings {
		return int(v.n)
	}
	size := len(v.data)
	for i := range v.items {
		size += v.items[i].DataSize()
	}
	return size
}

// Size returns how many bytes Append adds.
func (v Value) Size() (size int) {
	const line = len("+\r\n")
	switch n := len(v.items); v.kind {
	case kindNull, kindStatus, kindError:
		size = line + len(v.data)
	case kindInt:
		size = line + digits(v.n)
	case kindBulk:
		size = bulkSize(len(v.data))
	case kindArray, kindSet:
		size = headerSize(n)
	case kindMap:
		size = headerSize(n / 2)
	case kindPairs, kindNestedMap:
		size = headerSize(n/2) + n/2*len("*2\r\n")
	case kindDouble:
		var space [32]byte
		size = line + len(AppendDouble(space[:0], math.Float64frombits(uint64(v.n))))
	case kindNullArray:
		size = len("*-1\r\n")
	case kindEncoded, kindBuilt, kindStrings:
		size = len(v.data)
	}
	for i := range v.items {
		size += v.items[i].Size()
	}
	return size
}

func headerSize(n int) int { return len("*\r\n") + digits(int64(n)) }
func bulkSize(n int) int   { return headerSize(n) + n + len("\r\n") }

func digits(n int64) int {
	count := 1
	if n < 0 {
		count++
	}
	for ; n <= -10 || n >= 10; n /= 10 {
		count++
	}
	return count
}
