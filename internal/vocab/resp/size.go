package resp

import "math"

// DataSize returns the total length of the strings in v, without encoding it.
func (v Value) DataSize() int {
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
		size = line + digits(int64(len(v.data))) + len(v.data) + len("\r\n")
	case kindArray, kindSet:
		size = line + digits(int64(n))
	case kindMap:
		size = line + digits(int64(n/2))
	case kindPairs, kindNestedMap:
		size = line + digits(int64(n/2)) + n/2*len("*2\r\n")
	case kindDouble:
		var space [32]byte
		size = line + len(AppendDouble(space[:0], math.Float64frombits(uint64(v.n))))
	case kindNullArray:
		size = len("*-1\r\n")
	case kindEncoded:
		size = len(v.data)
	}
	for i := range v.items {
		size += v.items[i].Size()
	}
	return size
}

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

// Scalar reports whether v has no elements, so that it takes no memory beyond its data.
func (v Value) Scalar() bool { return len(v.items) == 0 }
