package pebblekv

import "os"

// allocatedBytes returns a file's length, because os.FileInfo has no block count on Windows.
func allocatedBytes(info os.FileInfo) int64 { return info.Size() }
