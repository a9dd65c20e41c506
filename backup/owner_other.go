//go:build !unix

package backup

import "io/fs"

// ownerOf returns the same owner for all files, because they inherit the permissions of their directory.
func ownerOf(fs.FileInfo) owner { return owner{} }
