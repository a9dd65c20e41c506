// Package tempfile creates temporary files that nobody else can open, and that never outlive their process, even if that
// is killed.
package tempfile

const prefix = ".thunderdb-temp-"
