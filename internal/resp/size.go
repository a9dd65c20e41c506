package resp

// DataSize returns the total length of the strings in v, without encoding it.
func (v Value) DataSize() int {
	size := len(v.data)
	for i := range v.items {
		size += v.items[i].DataSize()
	}
	return size
}
