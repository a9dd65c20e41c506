package diskstats

// Reporter is the damage control of a disk store, which also describes the store's files.
type Reporter interface {
	DiskStats() (Report, error)
}

// ReadCounter is the damage control of a disk store, which also counts the bytes that the store reads.
type ReadCounter interface {
	// BytesRead returns the bytes that were read at once, and those that were read at a limited rate.
	BytesRead() (prompt, paced int64)
}
