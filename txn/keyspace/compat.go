package keyspace

// countArgs returns the arguments of format.CountProgram. Without one, an executor of 0.15.0 omits [Claims.Strays].
func countArgs() [][]byte { return [][]byte{nil} }
