package diskstats

// Source provides the statistics of a disk store. It is safe for concurrent use.
type Source interface {
	// DiskStats may block while the disk hangs.
	DiskStats() (Report, error)
	// BytesRead returns the bytes that were read at once, and those that were read at a limited rate.
	BytesRead() (prompt, paced int64)
}
