//go:build !unix

package main

// keepPrivate does nothing on systems without a umask, where files inherit their directory's permissions.
func keepPrivate() {}
